package jobdef

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// A param is a parameter with the methods that the engine needs.
type param jobtype.Param

// CloneParams returns a deep copy, so that an edit cannot change the definition that it is compared with.
func CloneParams(params []jobtype.Param) []jobtype.Param {
	params = slices.Clone(params)
	for i := range params {
		params[i].Choices = slices.Clone(params[i].Choices)
	}
	return params
}

// Limits of parameters. The sizes are in bytes.
const (
	maxParams     = 16
	maxChoices    = 100
	maxChoice     = 100
	maxHelp       = 500
	maxPattern    = 200
	maxValue      = 1 << 10
	maxValuesJSON = 4 << 10 // all values of one run, which are part of the job's state
)

// paramName has no uppercase letters, so that different names give different environment variables.
var paramName = regexp.MustCompile(`^[a-z][a-z0-9_]{0,39}$`)

// defaultValue returns the value for a run that does not set the parameter.
func (p *param) defaultValue() string {
	if p.Type == jobtype.ParamBoolean && !p.Required {
		return cmp.Or(p.Default, "false")
	}
	return p.Default
}

// check returns an error for the given field unless the parameter accepts value. A value is never
// normalized, so that it reaches the handler exactly as the user wrote it.
func (p *param) check(field, value string) error {
	var problem string
	remedy := p.advice()
	switch {
	case value == "" && p.Required:
		problem = "a value is required"
	case value == "" && p.defaultValue() == "":
		return nil
	case len(value) > maxValue:
		problem, remedy = fmt.Sprintf("the value has %d bytes", len(value)), fmt.Sprintf("use at most %d", maxValue)
	case p.failsForPadding(value):
		problem, remedy = fmt.Sprintf("%q starts or ends with a space or an invisible character", value), "remove that character, which may have been pasted with the value"
	case !isOneLine(value):
		problem = "the value has a line break, a control character or invalid UTF-8"
	case p.Type == jobtype.ParamInteger && overflows(value):
		problem = "the number is out of range"
		remedy = fmt.Sprintf("use %d to %d", int64(math.MinInt64), int64(math.MaxInt64))
	case !p.hasType(value) || !p.matches(value):
		problem = fmt.Sprintf("%q is not allowed", value)
	case cmp.Or(p.Type, jobtype.ParamText) == jobtype.ParamText && strings.HasPrefix(value, "-"):
		problem, remedy = `the text starts with "-", so a program could take it for an option`, "start it with another character"
	default:
		return nil
	}
	return &storetype.FieldError{Field: field, Problem: problem, Remedy: remedy}
}

// advice returns the remedy for an invalid value. Few users can read a pattern, so the help precedes it.
func (p *param) advice() string {
	help := strings.TrimSuffix(strings.Join(strings.Fields(p.Help), " "), ".")
	if help == "" || p.Pattern == "" {
		return "use " + jobtype.Param(*p).Allowed()
	}
	return help + ". Use " + jobtype.Param(*p).Allowed()
}

// failsForPadding reports whether value is invalid only because of blank characters at its ends.
func (p *param) failsForPadding(value string) bool {
	trimmed := strings.TrimFunc(value, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
	fits := func(text string) bool { return isOneLine(text) && p.hasType(text) && p.matches(text) }
	return trimmed != value && trimmed != "" && fits(trimmed) && !fits(value)
}

// isOneLine also rejects U+FFFD, which JSON decoders substitute for invalid input.
func isOneLine(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool {
		return r == utf8.RuneError || unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp)
	})
}

func overflows(number string) bool {
	_, err := strconv.ParseInt(number, 10, 64)
	return errors.Is(err, strconv.ErrRange)
}

func (p *param) hasType(value string) bool {
	switch p.Type {
	case jobtype.ParamInteger: // a leading zero means octal to many programs, and is invalid in JSON
		n, err := strconv.ParseInt(value, 10, 64)
		return err == nil && strconv.FormatInt(n, 10) == value
	case jobtype.ParamBoolean:
		return value == "true" || value == "false"
	case jobtype.ParamDate:
		_, err := time.Parse(time.DateOnly, value)
		return err == nil
	case jobtype.ParamChoice:
		return slices.Contains(p.Choices, value)
	}
	return true
}

// matches reports whether the whole value matches the pattern, if there is one.
func (p *param) matches(value string) bool {
	if p.Pattern == "" {
		return true
	}
	pattern, err := regexp.Compile(p.Pattern)
	if err != nil {
		return false
	}
	pattern.Longest()
	return slices.Equal(pattern.FindStringIndex(value), []int{0, len(value)})
}

// params validates the declarations of a job's parameters.
func (c *jobValidator) params(job *Job) {
	switch {
	case len(job.Params) == 0:
		return
	case job.Enqueued():
		c.Field("params", "a task cannot have parameters", "put the values into its payload")
		return
	case len(job.Params) > maxParams:
		c.Field("params", fmt.Sprintf("the job has %d parameters", len(job.Params)), fmt.Sprintf("declare at most %d", maxParams))
		return
	}

	startsByItself := job.FireSchedule() != schedule.Manual() || len(job.Requires) > 0
	for i := range job.Params {
		p := (*param)(&job.Params[i])
		field := "params." + strconv.Itoa(i)
		c.param(field, p)
		if job.param(p.Name) != p {
			c.Field(field+".name", fmt.Sprintf("%q is declared twice", p.Name), "give each parameter its own name")
		}
		if startsByItself && p.Required && p.Default == "" {
			c.Field(field+".default", fmt.Sprintf("%q is required, but a scheduled run or a join has no value for it", p.Name),
				`set a default, or use the schedule "manual" without requires`)
		}
	}
	c.Add(checkSize(job.DefaultValues()))
}

func (c *jobValidator) param(field string, p *param) {
	before := len(c.Errors)
	if !paramName.MatchString(p.Name) {
		c.Field(field+".name", fmt.Sprintf("%.50q is not a valid name", p.Name), "use up to 40 lowercase letters, digits and underscores, starting with a letter")
	}
	c.prose(field+".help", p.Help, maxHelp)
	if !slices.Contains([]string{"", jobtype.ParamText, jobtype.ParamInteger, jobtype.ParamBoolean, jobtype.ParamDate, jobtype.ParamChoice}, p.Type) {
		c.Field(field+".type", fmt.Sprintf("%.50q is not a type", p.Type), "use text, integer, boolean, date or choice")
	}
	c.choices(field+".choices", p)
	c.pattern(field+".pattern", p)
	if p.Default != "" && len(c.Errors) == before {
		c.Add(p.check(field+".default", p.Default))
	}
}

func (c *jobValidator) choices(field string, p *param) {
	invalid := func(choice string) bool { return choice == "" || len(choice) > maxChoice || !isOneLine(choice) }
	switch {
	case p.Type != jobtype.ParamChoice && len(p.Choices) > 0:
		c.Field(field, "only the type choice has choices", "set the type to choice, or remove the list")
	case p.Type == jobtype.ParamChoice && len(p.Choices) == 0, len(p.Choices) > maxChoices:
		c.Field(field, fmt.Sprintf("the list has %d entries", len(p.Choices)), fmt.Sprintf("list 1 to %d", maxChoices))
	case slices.ContainsFunc(p.Choices, invalid):
		c.Field(field, "a choice is empty, too long or has a control character", fmt.Sprintf("use one line of at most %d bytes", maxChoice))
	}
}

func (c *jobValidator) pattern(field string, p *param) {
	switch {
	case p.Pattern == "":
	case p.Type == jobtype.ParamChoice || p.Type == jobtype.ParamBoolean:
		c.Field(field, "the type "+p.Type+" already lists its values", "remove the pattern")
	case len(p.Pattern) > maxPattern || !isOneLine(p.Pattern):
		c.Field(field, "the pattern is too long or has a control character", fmt.Sprintf("use one line of at most %d bytes", maxPattern))
	default:
		if _, err := regexp.Compile(p.Pattern); err != nil {
			c.Field(field, err.Error(), "use a regular expression in RE2 syntax, such as C-[0-9]+")
		}
	}
}

// param returns the first parameter with the given name, or nil.
func (j *Job) param(name string) *param {
	for i := range j.Params {
		if j.Params[i].Name == name {
			return (*param)(&j.Params[i])
		}
	}
	return nil
}
