package lazymap

// Set sets an entry of m, and creates the map if it is nil.
func Set[K comparable, V any](m map[K]V, key K, value V) map[K]V {
	if m == nil {
		m = map[K]V{}
	}
	m[key] = value
	return m
}
