package jobfile

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// TestNamesAndPods checks the alternative notations for lists of names and for every_pod.
func TestNamesAndPods(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]core.Job{
		"days_off: de":                      {DaysOff: []string{"de"}},
		"days_off: de, firm":                {DaysOff: []string{"de", "firm"}},
		"on_failure: alarm":                 {OnFailure: []string{"alarm"}},
		"every_pod: all":                    {EveryPod: "all"},
		"every_pod: true":                   {EveryPod: "all"},
		"every_pod: false":                  {},
		"every_pod: disk=ssd":               {EveryPod: "disk=ssd"},
		"every_pod: {disk: ssd, zone: a}":   {EveryPod: "disk=ssd, zone=a"},
		"every_pod: {disk: ssd}\ntimeout: ": {EveryPod: "disk=ssd"},
	} {
		want.ID, want.Schedule = "a", core.Every(time.Minute)
		if got := decode(t, "f.yaml", "id: a\nschedule: every 1m\n"+text+"\n"); !reflect.DeepEqual(got, []core.Job{want}) {
			t.Errorf("%s: %+v", text, got)
		}
	}
	for text, want := range map[string]string{
		"every_pod: ssd":                 `f.yaml:3: job a: every_pod: "ssd" is not a key=value label; use "all", or labels such as "disk=ssd, zone=a"`,
		"every_pod: [ssd]":               "f.yaml:3: job a: every_pod: the value cannot be a list; write text",
		"every_pod: all\nrecover: rerun": "f.yaml:4: job a: recover: this field cannot be combined with every_pod",
		"days_off: {de: 1}":              "f.yaml:3: job a: days_off: the value cannot be an object; write a list such as [one, two]",
		"day_off: de":                    `f.yaml:3: job a: unknown field "day_off"; did you mean "days_off"?`,
	} {
		_, err := Read("f.yaml", strings.NewReader("id: a\nschedule: every 1m\n"+text+"\n"))
		expect(t, err, want)
	}
}
