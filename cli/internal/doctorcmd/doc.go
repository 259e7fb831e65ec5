// Package doctorcmd implements "belfry doctor", which prints the problems that package health finds.
package doctorcmd
