// Package taskcmd implements "belfry task".
package taskcmd
