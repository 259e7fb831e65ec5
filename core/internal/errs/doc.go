// Package errs holds the sentinel errors, so that every layer of core can return them.
package errs
