// Package storetype declares the data that the engine and a backend exchange. Package core has an
// alias for each name, so programs and backends need not import this package. The comments on these
// types are part of the contract of core.Store, and the errors and interfaces that they mention are
// those of package core.
package storetype
