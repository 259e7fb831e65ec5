//go:build !linux

package proctest

// IsolateNetwork does nothing, because only Linux has network namespaces.
func IsolateNetwork() error { return nil }
