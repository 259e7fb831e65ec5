//go:build !linux

package proctest

// IsolateNetwork does nothing, because only Linux has network namespaces.
func IsolateNetwork() error { return nil }

// NetworkIsIsolated reports false, because only Linux has network namespaces.
func NetworkIsIsolated() bool { return false }
