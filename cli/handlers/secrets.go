package handlers

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/internal/base/textfile"
)

// Secrets is an allowlist of the environment variables and files that jobs may read as secrets.
// The allowlist prevents a job's author from using a secret to read arbitrary data on the pod.
// Programs do not inherit the allowed variables, so a job receives only the secrets that it names.
type Secrets struct {
	// Environ holds the pod's environment as "K=V" strings. Variables that start with BELFRY_ are
	// never given to a job.
	Environ []string

	// Allow lists the environment variables and files that jobs may read as secrets. If the list is
	// empty, jobs cannot read any secrets.
	//
	// Each entry is a pattern, such as "env:BACKUP_*" or "file:/run/secrets/*". The wildcard "*"
	// matches any sequence of characters except a path separator.
	Allow []string

	// Credentials names further variables that programs do not inherit, because they hold the pod's
	// own credentials. A job can use one as a secret only if Allow lists it too.
	Credentials []string
}

// These prefixes identify the kind of a secret's source.
const (
	fromEnv  = "env:"
	fromFile = "file:"
)

// CheckSecret returns an error if source is not a valid entry for [Secrets.Allow]. The source may
// contain wildcards.
func CheckSecret(source string) error {
	name, isEnv := strings.CutPrefix(source, fromEnv)
	path, isFile := strings.CutPrefix(source, fromFile)
	_, bad := filepath.Match(source, "")
	if isEnv && name != "" && !strings.ContainsAny(name, "=\x00") && bad == nil || isFile && filepath.IsAbs(path) && bad == nil {
		return nil
	}
	return fmt.Errorf("%q is not a valid secret source; use env:NAME or file:/absolute/path", source)
}

// A secretMap is the "secrets" field of a payload. It maps each secret's name to its source. Other
// fields refer to a secret as ${name}.
type secretMap map[string]string

var secretName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// check rejects names and sources that are invalid on every pod.
func (m secretMap) check() error {
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if !secretName.MatchString(name) {
			return payloadError("secrets", fmt.Sprintf("%q is not a valid secret name", name), "use letters, digits and underscores")
		}
		if err := CheckSecret(m[name]); err != nil || strings.ContainsAny(m[name], "*?[") {
			return payloadError("secrets."+name, fmt.Sprintf("%q is not a valid secret source", m[name]), "write env:NAME or file:/run/secrets/name")
		}
	}
	return nil
}

// placeholders returns a dummy value for every secret, so that a payload can be validated without
// reading secrets.
func (m secretMap) placeholders() *runSecrets {
	k := &runSecrets{values: map[string]string{}, used: map[string]bool{}, filled: map[string]bool{}}
	for name := range m {
		k.values[name] = "secret"
	}
	return k
}

// read reads the values of the secrets in m from this pod's environment and files.
func (s *Secrets) read(m secretMap) (*runSecrets, error) {
	if err := m.check(); err != nil {
		return nil, err
	}
	if s == nil {
		s = &Secrets{}
	}
	k := m.placeholders()
	k.ofPod = s.maskedVariables()
	for _, name := range slices.Sorted(maps.Keys(m)) {
		value, err := s.readSource("secrets."+name, m[name])
		if err != nil {
			return nil, err
		}
		k.values[name] = value
	}
	return k, nil
}

func (s *Secrets) allows(source string) bool {
	return matchesAny(s.Allow, source) && !strings.HasPrefix(source, fromEnv+ownPrefix)
}

func (s *Secrets) readSource(field, source string) (string, error) {
	if path, ok := strings.CutPrefix(source, fromFile); ok {
		source = fromFile + filepath.Clean(path)
	}
	if !s.allows(source) {
		return "", payloadError(field, source+" is not allowed on this pod", "use an allowed source, or start the pod with --secret-allow "+source)
	}
	if name, ok := strings.CutPrefix(source, fromEnv); ok {
		if value := lookupEnv(s.Environ, name); value != "" {
			return value, nil
		}
		return "", fmt.Errorf("payload.%s: the variable %s is missing or empty on this pod; set that variable and restart the pod", field, source)
	}
	value, err := textfile.Secret(strings.TrimPrefix(source, fromFile))
	if wrong, ok := errors.AsType[*fs.PathError](err); ok {
		err = wrong.Err // the message already includes the path
	}
	if err != nil {
		return "", fmt.Errorf("payload.%s: cannot read %s: %w; put the file on this pod, and make it readable by the pod's user", field, source, err)
	}
	return value, nil
}

// runSecrets holds the secret values of one run.
type runSecrets struct {
	fields []string        // the payload's "secrets_in"
	filled map[string]bool // the fields that have received a secret
	values map[string]string
	used   map[string]bool
	ofPod  []string    // forms of the pod's secret variables; masked even if the payload does not use them
	inURL  []urlSecret // set by fillURL
}

// forms returns the strings to mask in the run's output and error.
func (k *runSecrets) forms() []string {
	forms := slices.Concat(k.ofPod, maskedForms(slices.AppendSeq(k.schemelessURLs(), maps.Values(k.values))))
	slices.Sort(forms)
	return slices.Compact(forms)
}

// appearIn reports whether text, a field after substitution, contains one of the payload's secrets.
func (k *runSecrets) appearIn(text string) bool {
	for _, value := range k.values {
		if strings.Contains(text, value) || strings.Contains(text, escapeJSON(value)) {
			return true
		}
	}
	return false
}
