// Package groupscmd implements "belfry groups".
package groupscmd
