package admintype

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/format"
)

// A Role is a level of access. Each role includes the roles before it.
type Role uint8

// Roles.
const (
	RoleViewer   Role = iota + 1 // reads jobs, runs and output
	RoleOperator                 // also pauses, skips, runs, cancels and retries, without changing what runs
	RoleEditor                   // also creates, changes and deletes jobs, tasks and calendars
	RoleAdmin                    // also manages tokens and maintenance
)

//nolint:gochecknoglobals // constant table
var roleNames = []string{"", "viewer", "operator", "editor", "admin"}

// String returns the role's name.
func (r Role) String() string {
	return format.EnumString("role", roleNames, uint8(r))
}

// MarshalText returns the role's name.
func (r Role) MarshalText() ([]byte, error) {
	return format.EnumText("role", roleNames, uint8(r))
}

// UnmarshalText parses the name of a role.
func (r *Role) UnmarshalText(b []byte) error {
	return format.UnmarshalEnum(r, "role", roleNames, b)
}

// A Grant gives a role for the jobs in a scope. A job is in the scope if it matches each list that
// is not empty.
//
// A prefix matches the start of a job ID. It also matches the start of a task's own ID (core.Task.ID),
// unless the name of the task's handler contains a slash. A generated ID matches no prefix.
//
// Groups, calendars and locks have no queue or handler. They are in a limited scope only if their
// names start with one of its Prefixes. A limited scope cannot create or edit a job whose ID starts
// with "belfry:" (see core.Job.IsMonitoring).
type Grant struct {
	Role     Role     `json:"role"`
	Prefixes []string `json:"prefixes,omitempty"` // prefixes of job IDs and task IDs
	Queues   []string `json:"queues,omitempty"`
	Handlers []string `json:"handlers,omitempty"`
}

// A Token is a named grant for the HTTP API. A client presents it with a secret. Alternatively, it
// applies to the users or groups that a reverse proxy has authenticated, and has no secret.
type Token struct {
	Name string `json:"name"`
	Grant

	Users  []string `json:"users,omitempty"`  // user names from a reverse proxy
	Groups []string `json:"groups,omitempty"` // group names from a reverse proxy

	Expires time.Time `json:"expires,omitzero"` // zero means never

	// The Scheduler sets these fields.
	Created time.Time `json:"created,omitzero"`
	By      string    `json:"by,omitempty"`
	Revoked time.Time `json:"revoked,omitzero"`
}

// Valid reports whether the token is neither revoked nor expired at the given time.
func (t *Token) Valid(now time.Time) bool {
	expired := !t.Expires.IsZero() && !now.Before(t.Expires)
	return t.Name != "" && t.Revoked.IsZero() && !expired
}
