package rules

const StoredRuns = 64 // maximum live runs; older pods cannot decode more

const storedOutbox = 32 // outbox size at which the job stops starting runs

const storedReceipts = 32 // maximum number of upstream jobs with a receipt

// defaultHeldWaiters is how many jobs a pod holds while they wait for slots in one group. The pod
// parks further jobs in a line, where they cost nothing until their turn comes (R28).
const defaultHeldWaiters = 64
