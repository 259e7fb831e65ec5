// Package migrate moves records between two stores, or between a store and a backup.
package migrate
