package storetype

import "time"

// A Record is the value that a store holds under a key. Spec and State are opaque to the store.
// They are written separately, because Spec rarely changes and State changes with every state
// transition.
type Record struct {
	Key     string
	Version uint64    // 0 if the record does not exist
	Queue   string    // together with Stripe, selects the partition of the due index
	Stripe  int       // 0 to 4095; computed from the key by the engine and never changed
	Due     time.Time // due time; zero if the record is not in the due index
	Spec    []byte    // the user's definition; at most 1 MiB
	State   []byte    // the engine's state; at most 64 KiB
}

// An Op is a conditional write (compare-and-set) of one record.
type Op struct {
	// The Old field holds the record as the caller read it. The store uses only the Key, Version,
	// Queue, Stripe and Due fields of Old. Old.Version must equal the stored version, which is 0
	// for a record that does not exist. If the versions differ, the Op is rejected with
	// ErrConflict.
	Old Record

	// New holds the record's new Queue, Due, State and Spec. An empty New.Spec leaves the stored
	// Spec unchanged.
	New Record

	// If Delete is true, the store does not write New; it removes the record, its index entry and
	// its history. The record's entries in the incident log are kept.
	Delete bool

	// History holds entries to add to the record's history. The store writes them atomically with
	// the record, so a rejected Op adds no entries. One Op can add at most 64 entries.
	History []Entry

	// If Announce is true, the store notifies watchers of the change. Most changes do not need to
	// be announced.
	Announce bool

	// The optional Server field identifies the server from which the caller read the record (see
	// [Applied.Server]). If the field is set, any other server must reject the Op with ErrMoved. A
	// store that never loses writes in a failover may ignore Server.
	Server string

	// A Topic from 1 to 64 marks an announced change that concerns only a few pods. A store may send it
	// only to the pods that watch the topic (see [TopicsOf]), or ignore Topic.
	Topic int
}

// A Result is the result of one Op.
type Result struct {
	Version uint64 // the record's new version if Err is nil; 0 after a deletion

	// Err is either nil or an error that matches [ErrConflict], [ErrUncertain], [ErrMoved] or
	// [ErrInvalid]. Any error outside this list must mean that the Op was not applied and never
	// will be.
	Err error

	// Current holds the stored record if Err is ErrConflict, so that the caller does not have to
	// read it again. Current.Spec is set only if the Op carried a Spec.
	Current Record
}

// Applied is the response to a call of Apply. If every result has the error ErrUncertain, the
// server's reply never arrived, and only the Results field is meaningful.
type Applied struct {
	Results []Result
	Now     time.Time // the store's time at some point during the call; zero if the store has no clock
	Epoch   string    // identifies the generation of the store's data; changes when the store is emptied or adopted (see [Adopter])
	Server  string    // identifies the responding server; changes when a different or restarted server responds

	// A store may set Overfull if it is so far above its quota that the results of accepted work
	// could exhaust it. Pods then store results without their details.
	Overfull bool
}

// A GetQuery lists the records to read.
type GetQuery struct {
	Keys []string // at most 1,000 keys
	Spec bool     // whether to return each record's Spec; if false, Spec is nil

	// If Causal is true, the read must reflect every commit that this client has seen in a response or a
	// change notification, but need not reflect later ones. A replica may then serve it without its leader.
	Causal bool
}

// A DueQuery selects records from the given queue and stripes. A record matches if its due time is
// at or after From and before To.
type DueQuery struct {
	Queue    string
	Stripes  []int
	From, To time.Time
	AfterKey string // among records due exactly at From, return only greater keys; to paginate, pass the last record's Due and Key
	Limit    int    // maximum page size, 1 to 10,000
}

// A ListQuery selects records by key.
type ListQuery struct {
	Prefix string
	After  string // return only keys greater than this
	Limit  int    // maximum page size, 1 to 10,000
	Spec   bool
}

// An Entry is an item in a record's history.
type Entry struct {
	Key  string // key of the record; may be empty within an Op
	Slot int    // position in the record's ring buffer, 0 to 199; the previous entry in the slot is overwritten
	Time time.Time
	Data []byte // at most 32 KiB

	// If Incident is true, the store also adds the entry to the incident log, a single log for all
	// records. The newest 10,000 incidents remain readable, even if their records are deleted.
	Incident bool
}

// A LogQuery selects history entries.
type LogQuery struct {
	Key       string    // key of the record; empty selects the incident log
	Before    time.Time // return only entries with an earlier Time; zero starts at the newest entry
	BeforeKey string    // also return entries exactly at Before whose Key is smaller than this
	Limit     int       // maximum page size, 1 to 10,000
}

// A Change notifies a watcher that a record has changed. A Change contains neither Spec nor State,
// so a watcher that needs them must read the record.
type Change struct {
	Key     string // key of the record; empty if a session was opened or ended
	Version uint64 // the new version; 0 if the record was deleted
	Queue   string
	Due     time.Time
}
