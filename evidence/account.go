package evidence

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"
)

// accountExt is the extension of the files in which pods report on themselves. The first line is a
// [Session], and each further line is an [Account]. The execution log remains authoritative; these
// files only explain its gaps.
const accountExt = ".account"

// A Session records the pod, host and process that opened a scheduler session. [Check] uses these
// records to distinguish a restarted pod from two pods that have the same name.
type Session struct {
	Pod     string    `json:"pod"`
	Session string    `json:"session"`
	Host    string    `json:"host"`
	Process int       `json:"process"`
	Opened  time.Time `json:"opened"`
}

// sessionsByFile indexes sessions by the name of the file that lists their executions.
func sessionsByFile(sessions []Session) map[string]Session {
	byFile := make(map[string]Session, len(sessions))
	for _, s := range sessions {
		byFile[fileName(s.Pod, s.Session, executionsExt)] = s
	}
	return byFile
}

// An Account is an explanation for a gap in the execution log. The gap is a fire time, or a range
// of fire times, that has no finished execution. For example, a policy may have skipped the run, or
// the pod may have died.
type Account struct {
	Job     string    `json:"job"`
	Fire    time.Time `json:"fire"`
	Through time.Time `json:"through,omitzero"` // last fire time of a range; zero if only Fire is covered
	Outcome string    `json:"outcome"`          // as shown by "belfry runs", such as skipped-overlap or lost
	Reason  string    `json:"reason,omitempty"`
}

// covers reports whether the account includes the given fire time.
func (a *Account) covers(fire time.Time) bool {
	return fire.Equal(a.Fire) || fire.After(a.Fire) && !fire.After(a.Through)
}

// Account appends an [Account] to the ".account" file for the given pod and session. The entry
// explains why a fire time has no finished execution.
func (w *Writer) Account(pod, session string, a Account) error {
	a.Fire = a.Fire.UTC()
	a.Through = a.Through.UTC()
	if err := w.writeAccount(pod, session, a); err != nil {
		return fmt.Errorf("account for %s@%s: %w", a.Job, stamp(a.Fire), err)
	}
	return nil
}

// writeAccount appends lines to a session's account file. When it first opens the file, it writes
// the Session line before them.
func (w *Writer) writeAccount(pod, session string, lines ...any) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	name := fileName(pod, session, accountExt)
	if w.files[name] == nil {
		host, err := os.Hostname()
		if err != nil {
			return fmt.Errorf("get host name: %w", err)
		}
		lines = append([]any{Session{pod, session, host, os.Getpid(), time.Now().UTC()}}, lines...)
	}
	a, err := w.open(name)
	if err != nil {
		return err
	}
	for _, l := range lines {
		line, err := json.Marshal(l)
		if err != nil {
			return fmt.Errorf("encode: %w", err)
		}
		if err := a.append(append(line, '\n')); err != nil {
			return err
		}
	}
	return nil
}

// addAccount parses one line of an account file and adds it to ev.
func (ev *Evidence) addAccount(_ string, _ int, line []byte) error {
	var l struct {
		Session
		Account
	}
	if err := json.Unmarshal(line, &l); err != nil {
		return fmt.Errorf("decode account: %w", err)
	}
	switch {
	case l.Job != "" && !l.Fire.IsZero() && l.Outcome != "":
		ev.Accounts = append(ev.Accounts, l.Account)
	case l.Session.Session != "":
		ev.Sessions = append(ev.Sessions, l.Session)
	default:
		return errors.New(`decode account: the line must have either a "session" field or the fields "job", "fire" and "outcome"`)
	}
	return nil
}
