package handlers

import (
	"cmp"
	"context"
	"strings"

	"github.com/belfry-io/belfry/core"
)

// Check validates the payload of a job that uses a built-in handler, without running the job. It
// returns nil for other handlers. Check does not validate anything that depends on the pod, such as
// whether a program exists or is allowed.
func Check(job *core.Job) error {
	run := core.Run{Payload: job.Payload, Timeout: job.Timeout, DeclaredParams: job.Params}
	switch cmp.Or(job.Handler, job.ID) {
	case NameExec:
		return checkExec(run)
	case NameHTTP:
		return checkHTTP(run)
	case NameLog:
		var p LogPayload
		if err := decodeWith(run, &p); err != nil {
			return err
		}
		return p.bind(&run)
	}
	return nil
}

func checkExec(run core.Run) error {
	if err := checkSecretFields(NameExec, &run); err != nil {
		return err
	}
	var p ExecPayload
	if err := decodeWith(run, &p); err != nil {
		return err
	}
	if err := p.check(mayBeProgram); err != nil {
		return err
	}
	if err := p.bind(&run, classOfDeclaration); err != nil {
		return err
	}
	if err := secretMap(p.Secrets).check(); err != nil {
		return err
	}
	return p.fill(secretMap(p.Secrets).placeholders())
}

func checkHTTP(run core.Run) error {
	if err := checkSecretFields(NameHTTP, &run); err != nil {
		return err
	}
	var p HTTPPayload
	if err := decodeWith(run, &p); err != nil {
		return err
	}
	if err := p.bind(&run); err != nil {
		return err
	}
	if err := secretMap(p.Secrets).check(); err != nil {
		return err
	}
	template := p.URL
	if err := p.fill(secretMap(p.Secrets).placeholders()); err != nil {
		return err
	}
	if prefix, _, _ := strings.Cut(template, "${"); p.URL != template && mayStartURL(prefix) {
		p.URL = "https://example.com" // only the pod knows the real URL
	}
	h := &HTTP{}
	if _, err := h.limit(run, &p); err != nil {
		return err
	}
	_, err := h.request(context.Background(), run, &p)
	return err
}

// mayBeProgram reports whether a name with spaces or shell characters could be a path on a pod.
func mayBeProgram(name string) bool {
	first, _, _ := strings.Cut(name, " ")
	hasArguments := strings.Contains(name, " -") || strings.Contains(name, " /") || strings.ContainsAny(name, "|;<>")
	return strings.ContainsAny(first, `/\`) && !hasArguments || exists(name)
}

// mayStartURL reports whether a secret could complete prefix to an HTTP URL.
func mayStartURL(prefix string) bool {
	scheme, _, _ := strings.Cut(strings.ToLower(prefix), ":")
	return strings.HasPrefix("https", scheme) //nolint:gocritic // scheme may be incomplete
}
