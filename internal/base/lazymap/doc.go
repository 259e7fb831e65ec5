// Package lazymap writes to maps that stay nil until they get their first entry.
package lazymap
