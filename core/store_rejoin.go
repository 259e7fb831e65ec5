package core

// A Rejoiner is a Store whose connection can switch to the store's current epoch without affecting
// other clients, which lets a client resume after a backup was restored into the emptied store.
type Rejoiner interface {
	// Rejoin makes the connection forget the epoch and the commits that it has seen, so that its
	// next call of Apply accepts the store's current data.
	Rejoin()
}
