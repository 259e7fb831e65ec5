// Package manual checks that the commands in the README and the docs work when a reader pastes them.
// Each page starts with empty backends, and its console blocks run in the order of the page.
// CONTRIBUTING.md describes the markup.
package manual
