package core

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// Overlap is the policy for a fire time that is due during an earlier run. See [jobtype.Overlap].
type Overlap = jobtype.Overlap

// Overlap policies.
const (
	OverlapSkip    = jobtype.OverlapSkip // default
	OverlapAllow   = jobtype.OverlapAllow
	OverlapQueue   = jobtype.OverlapQueue
	OverlapReplace = jobtype.OverlapReplace
)

// Recover is the policy for a run whose pod died. See [jobtype.Recover].
type Recover = jobtype.Recover

// Recovery policies.
const (
	RecoverAuto    = jobtype.RecoverAuto // default
	RecoverRerun   = jobtype.RecoverRerun
	RecoverAbandon = jobtype.RecoverAbandon
)

// Claim is the policy for claiming a trigger before its fire time. See [jobtype.Claim].
type Claim = jobtype.Claim

// Claim policies.
const (
	ClaimAuto  = jobtype.ClaimAuto // default
	ClaimAhead = jobtype.ClaimAhead
	ClaimAt    = jobtype.ClaimAt
)

// Disconnect is the policy for a run whose pod cannot reach the store. See [jobtype.Disconnect].
type Disconnect = jobtype.Disconnect

// Disconnect policies.
const (
	DisconnectContinue = jobtype.DisconnectContinue // default
	DisconnectStop     = jobtype.DisconnectStop
)

// Misfire is the policy for missed fire times, with the fields Mode, After, Until and Limit.
// See [jobtype.Misfire].
type Misfire = jobtype.Misfire

// MisfireMode selects which missed fire times run. See [jobtype.MisfireMode].
type MisfireMode = jobtype.MisfireMode

// Misfire modes.
const (
	MisfireOnce = jobtype.MisfireOnce // default
	MisfireSkip = jobtype.MisfireSkip
	MisfireAll  = jobtype.MisfireAll
)

// Retry is the policy for a run that failed or timed out. It has the number of retries in Max, and
// an exponential backoff in Delay, Cap and Jitter. See [jobtype.Retry].
type Retry = jobtype.Retry

// A Rate limits the Starts in any time window of length Per. See [jobtype.Rate].
type Rate = jobtype.Rate

// A Param declares a value that a user can set for one run of a job. See [jobtype.Param].
type Param = jobtype.Param

// ParamValues holds the parameter values of one run, which its method Get returns.
// See [jobtype.ParamValues].
type ParamValues = jobtype.ParamValues

// A Calendar has a Name and a list of excluded Days, such as public holidays. See [jobtype.Calendar].
type Calendar = jobtype.Calendar

// A DayOff is the entry of a [Calendar] for one date or a range of dates. See [jobtype.DayOff].
type DayOff = jobtype.DayOff

// A Day is a date without a time zone. See [jobtype.Day].
type Day = jobtype.Day

// DayOf returns the Day for the given date.
func DayOf(year int, month time.Month, day int) Day { return Day(schedule.DayOf(year, month, day)) }

// ParseDay parses a date in the format YYYY-MM-DD. The year must be 1970 or later.
func ParseDay(text string) (Day, error) {
	day, err := schedule.ParseDay(text)
	return Day(day), err
}
