// Package prunetext holds the wording that the engine and the command line share when they delete
// the jobs that a job set or a job file no longer declares.
package prunetext

// LostPauses is the warning about paused jobs that are about to be deleted.
const LostPauses = "deleting paused jobs that are no longer declared; " +
	"a rollback to the earlier declaration would recreate them unpaused, so pause them again after such a rollback"
