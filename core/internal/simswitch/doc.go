// Package simswitch holds the switches and limits with which the simulation breaks the rules of the
// engine on purpose.
package simswitch
