// Package tokencmd implements "belfry token", which manages the named tokens of the HTTP API.
package tokencmd
