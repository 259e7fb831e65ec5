package storetype

// Limits of the core.Store contract.
const (
	MaxBatch   = 1000     // operations in one Apply, keys in one Get
	MaxKey     = 512      // bytes
	MaxSpec    = 1 << 20  // bytes
	MaxState   = 64 << 10 // bytes
	MaxEntry   = 32 << 10 // bytes of one history entry
	MaxEntries = 64       // history entries in one Op
	MaxSlots   = 200      // slots in the ring buffer of a record's history
	MaxPage    = 10000    // items per page
)

// Limits of the core.Locker contract.
const (
	MaxSessionID = 64       // letters and digits
	MaxInfo      = 16 << 10 // bytes
)
