// Package jobtype declares the data of jobs and runs that package core and its engine share. Package
// core names the types and constants that most programs need, so few programs import this package.
// The methods and errors that the comments mention are those of package core.
package jobtype
