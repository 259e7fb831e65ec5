// Package jobsync reads job files, checks them and applies them to the store. "belfry job check",
// "belfry job import" and "belfry pod --jobs-file" use it.
package jobsync
