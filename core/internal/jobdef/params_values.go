package jobdef

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/jobfield"
)

func checkSize(v jobtype.ParamValues) error {
	if len(v) <= maxValuesJSON {
		return nil
	}
	return &storetype.FieldError{
		Field:   "params",
		Problem: fmt.Sprintf("the names and values have %d bytes as JSON", len(v)),
		Remedy:  fmt.Sprintf("use at most %d", maxValuesJSON),
	}
}

// DefaultValues returns the values of a run that sets none. They may be incomplete.
func (j *Job) DefaultValues() jobtype.ParamValues { return jobtype.ParamValuesOf(j.defaults()) }

func (j *Job) defaults() map[string]string {
	values := make(map[string]string, len(j.Params))
	for i := range j.Params {
		values[j.Params[i].Name] = (*param)(&j.Params[i]).defaultValue()
	}
	return values
}

// Bind checks the given values, and completes them with the defaults. It decides both whether a
// request is accepted and what each attempt receives (R59).
func (j *Job) Bind(given jobtype.ParamValues) (jobtype.ParamValues, error) {
	if given == "" && len(j.Params) == 0 {
		return "", nil
	}
	values := j.defaults()
	maps.Copy(values, given.Map())
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if j.param(name) == nil {
			return "", j.unknownParam(name)
		}
	}

	var c validate.Errors
	for i := range j.Params {
		p := (*param)(&j.Params[i])
		c.Add(j.checkValue(p, values[p.Name]))
	}
	if len(c) > 0 {
		return "", errors.Join(c...)
	}
	bound := jobtype.ParamValuesOf(values)
	return bound, checkSize(bound)
}

// checkValue returns an error unless the job accepts value for its parameter p. The default is never
// restricted, because the job's author has written it.
func (j *Job) checkValue(p *param, value string) error {
	field := "params." + p.Name
	if err := p.check(field, value); err != nil {
		return err
	}
	if jobfield.RestrictsParam(j.HandlerName(), p.Type, p.Pattern) && value != p.Default && !jobfield.IsRestricted(value) {
		return &storetype.FieldError{
			Field:   field,
			Problem: fmt.Sprintf("%q has white space or a character that a shell could interpret", value),
			Remedy:  "use " + jobfield.RestrictedText + ", or give the parameter a pattern that allows more",
		}
	}
	return nil
}

func (j *Job) unknownParam(name string) error {
	remedy := "run the job without parameters"
	if len(j.Params) > 0 {
		remedy = "use " + strings.Join(slices.Sorted(maps.Keys(j.defaults())), ", ")
	}
	return &storetype.FieldError{Field: "params", Problem: fmt.Sprintf("the job has no parameter %.50q", name), Remedy: remedy}
}
