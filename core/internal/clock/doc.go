// Package clock is the engine's only source of time: it estimates the store's clock, and it waits.
package clock
