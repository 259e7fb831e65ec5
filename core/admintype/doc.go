// Package admintype declares the data about a cluster that the engine shares with packages core, admin
// and transfer. The methods and errors that the comments mention are those of these packages.
package admintype
