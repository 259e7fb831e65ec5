// Package lane divides waiting tasks into lanes, places them in the due index, and chooses the lane
// that gets a free worker. It performs no I/O. See DESIGN.md.
package lane
