package jobdef

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// wantError checks that err contains want, or is nil if want is empty.
func wantError(t *testing.T, input any, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("%.100v: got %v, want %q", input, err, want)
	}
}

func numberedParams(n int, value string) (params []jobtype.Param) {
	for i := range n {
		params = append(params, jobtype.Param{Name: fmt.Sprint("p", i), Default: value})
	}
	return params
}

func TestParamValues(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		param     jobtype.Param
		good, bad []string
	}{
		{jobtype.Param{}, []string{"", " a ", "a-b", "é\"\\", strings.Repeat("a", 1024)}, []string{"-a", "a\n", "\x00", "\xff", "\u2028", "\x1b[A", strings.Repeat("a", 1025)}},
		{jobtype.Param{Required: true}, []string{"a"}, []string{""}},
		{jobtype.Param{Pattern: "a|ab|[-c]+"}, []string{"", "a", "ab", "c-"}, []string{"abx", "xa", "-c"}},
		{jobtype.Param{Pattern: "a+?", Default: "a"}, []string{"aa"}, []string{""}},
		{jobtype.Param{Type: jobtype.ParamInteger}, []string{"", "0", "-7", "9223372036854775807"}, []string{"007", "+1", "-0", "1.0", "1e3", " 1", "9223372036854775808"}},
		{jobtype.Param{Type: jobtype.ParamInteger, Default: "1"}, []string{"2"}, []string{""}},
		{jobtype.Param{Type: jobtype.ParamBoolean}, []string{"true", "false"}, []string{"", "True", "1"}},
		{jobtype.Param{Type: jobtype.ParamDate}, []string{"2028-02-29"}, []string{"2027-02-29", "2027-1-1", "-027-01-01", "2027-01-01T00:00:00Z"}},
		{jobtype.Param{Type: jobtype.ParamChoice, Choices: []string{"eu", "--all"}}, []string{"", "eu", "--all"}, []string{"EU", "us"}},
	} {
		c.param.Name = "x"
		job := Job{Params: []jobtype.Param{c.param}}
		for _, value := range c.good {
			if bound, err := job.Bind(jobtype.ParamValuesOf(map[string]string{"x": value})); err != nil || bound.Map()["x"] != value {
				t.Errorf("%+v: %q became %v, %v", c.param, value, bound, err)
			}
		}
		for _, value := range c.bad {
			_, err := job.Bind(jobtype.ParamValuesOf(map[string]string{"x": value}))
			wantError(t, value, err, "params.x: ")
		}
	}
}

func TestErrorExplainsAValue(t *testing.T) {
	t.Parallel()
	const padded = "starts or ends with a space"
	customer := jobtype.Param{Help: "The number in\nthe ticket.", Pattern: "C-[0-9]+"}
	for _, c := range []struct {
		param       jobtype.Param
		value, want string
	}{
		{customer, "7", `"7" is not allowed; The number in the ticket. Use one line of text that matches "C-[0-9]+"`},
		{jobtype.Param{Pattern: "C-[0-9]+"}, "7", `"7" is not allowed; use one line of text that matches "C-[0-9]+"`},
		{customer, "C-7 ", `"C-7 " ` + padded},
		{customer, "\u00a0C-7", padded},
		{customer, "C-7\u200b", padded},
		{customer, "C-7\r\n", padded},
		{customer, "7 ", "The number in the ticket"},
		{jobtype.Param{Type: jobtype.ParamInteger}, " 7", padded},
		{jobtype.Param{Type: jobtype.ParamChoice, Choices: []string{"eu"}}, "eu\t", padded},
		{jobtype.Param{}, " a ", ""},
	} {
		c.param.Name = "x"
		_, err := (&Job{Params: []jobtype.Param{c.param}}).Bind(jobtype.ParamValuesOf(map[string]string{"x": c.value}))
		wantError(t, c.value, err, c.want)
	}
}

func TestSizeOfAllValues(t *testing.T) {
	t.Parallel()
	job := Job{Params: numberedParams(4, strings.Repeat("a", 1014))}
	last := 1014 + 4096 - len(job.DefaultValues())
	for size, want := range map[int]string{last: "", last + 1: "4097 bytes"} {
		_, err := job.Bind(jobtype.ParamValuesOf(map[string]string{"p0": strings.Repeat("<", size)}))
		wantError(t, size, err, want)
	}
}

func TestParamDeclarations(t *testing.T) {
	t.Parallel()
	long := func(n int) string { return strings.Repeat("a", n) }
	one := func(p jobtype.Param) Job { return Job{Params: []jobtype.Param{p}} }
	required := []jobtype.Param{{Name: "x", Required: true}}
	for _, c := range []struct {
		job  Job
		want string
	}{
		{Job{Params: required}, ""},
		{Job{Params: required, Schedule: jobtype.Schedule(schedule.Every(time.Hour))}, "params.0.default"},
		{Job{Params: required, Requires: []string{"a", "b"}}, "params.0.default"},
		{Job{Params: []jobtype.Param{{Name: "x", Required: true, Default: "a"}}, Schedule: jobtype.Schedule(schedule.Every(time.Hour))}, ""},
		{Job{ID: "mail~1", Params: numberedParams(1, ""), Schedule: jobtype.Schedule(schedule.At(time.Unix(9, 0)))}, "a task cannot"},
		{Job{Params: numberedParams(16, "")}, ""},
		{Job{Params: numberedParams(17, "")}, "at most 16"},
		{Job{Params: numberedParams(4, long(1024))}, "at most 4096"},
		{Job{Params: slices.Repeat(required, 2)}, "params.1.name"},
		{one(jobtype.Param{Name: long(40), Help: long(500), Pattern: long(200)}), ""},
		{one(jobtype.Param{Name: long(41)}), "params.0.name"},
		{one(jobtype.Param{Name: "X"}), "params.0.name"},
		{one(jobtype.Param{Name: "x", Help: long(501)}), "params.0.help"},
		{one(jobtype.Param{Name: "x", Type: "int"}), "params.0.type"},
		{one(jobtype.Param{Name: "x", Pattern: long(201)}), "params.0.pattern"},
		{one(jobtype.Param{Name: "x", Pattern: "a)|(b"}), "params.0.pattern"},
		{one(jobtype.Param{Name: "x", Pattern: "a", Default: "b"}), "params.0.default"},
		{one(jobtype.Param{Name: "x", Choices: []string{"a"}}), "params.0.choices"},
		{one(jobtype.Param{Name: "x", Type: jobtype.ParamChoice}), "params.0.choices"},
		{one(jobtype.Param{Name: "x", Type: jobtype.ParamChoice, Choices: slices.Repeat([]string{long(100)}, 100)}), ""},
		{one(jobtype.Param{Name: "x", Type: jobtype.ParamChoice, Choices: slices.Repeat([]string{"a"}, 101)}), "params.0.choices"},
		{one(jobtype.Param{Name: "x", Type: jobtype.ParamChoice, Choices: []string{long(101)}}), "params.0.choices"},
		{Job{Description: long(1999) + "\n", Runbook: "https://a/" + long(490)}, ""},
		{Job{Description: long(2001)}, "description"},
		{Job{Description: "\x1b[2J"}, "description"},
		{Job{Runbook: "https://a/" + long(491)}, "runbook"},
		{Job{Runbook: "javascript://a/%0aalert(1)"}, "runbook"},
		{Job{Runbook: "https://a/<!channel>"}, "runbook"},
		{Job{Runbook: "https://user@a/"}, "credentials"},
	} {
		if c.job.ID == "" {
			c.job.ID = "job"
		}
		if c.job.FireSchedule() == (schedule.Schedule{}) {
			c.job.Schedule = jobtype.Schedule(schedule.Manual())
		}
		wantError(t, c.job.Params, c.job.Validate(), c.want)
	}
}

func TestRepeatedValueIsRejected(t *testing.T) {
	t.Parallel()
	for text, rejected := range map[string]bool{
		`null`: false, `{}`: false, `{"a": "a", "b": "a"}`: false, `{"a": 1, "b": true, "a": 2}`: true, `{"a": "", "\u0061": ""}`: true,
	} {
		err := new(jobtype.ParamValues).UnmarshalJSON([]byte(text))
		if (err != nil) != rejected || rejected && !strings.Contains(err.Error(), "params.a: the parameter is set twice") {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestTextOfAnExecJobIsRestricted(t *testing.T) {
	for _, c := range []struct {
		handler  string
		param    jobtype.Param
		value    string
		accepted bool
	}{
		{"exec", jobtype.Param{}, "Zoë_1.a,b:c/d@e+f-g", true},
		{"exec", jobtype.Param{}, "", true},
		{"exec", jobtype.Param{}, "a b", false},
		{"exec", jobtype.Param{Type: jobtype.ParamText}, "a;b", false},
		{"exec", jobtype.Param{Default: "a b"}, "$(id)", false},
		{"exec", jobtype.Param{Default: "a b"}, "a b", true},
		{"exec", jobtype.Param{Pattern: ".+"}, "a; b", true},
		{"exec", jobtype.Param{Type: jobtype.ParamChoice, Choices: []string{"a b"}}, "a b", true},
		{"http", jobtype.Param{}, "a; b", true},
	} {
		c.param.Name = "v"
		for _, job := range []Job{{ID: "job", Handler: c.handler}, {ID: c.handler}} {
			job.Params = []jobtype.Param{c.param}
			if _, err := job.Bind(jobtype.ParamValuesOf(map[string]string{"v": c.value})); (err == nil) != c.accepted {
				t.Errorf("%+v: got %v", c, err)
			}
		}
	}
}
