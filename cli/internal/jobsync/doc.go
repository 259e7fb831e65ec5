// Package jobsync reads a job file, checks it and applies it to the store. "belfry job check",
// "belfry job import" and "belfry pod --jobs-file" use it.
package jobsync
