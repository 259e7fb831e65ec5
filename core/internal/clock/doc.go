// Package clock is the engine's only source of time: it estimates the store's clock.
package clock
