package fieldflag

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/testutil/fieldtest"
)

func TestFieldsAreSetByTheirFlags(t *testing.T) {
	checkFlags(t, Job())
	checkFlags(t, Task())
}

func checkFlags[T any](t *testing.T, set Set[T]) {
	t.Helper()
	set = set.Without("params", "payload", "labels", "schedule") // the commands parse these
	for _, f := range set {
		args := []string{"belfry"}
		for _, value := range flagValues(f.Example) {
			args = append(args, "--"+jobfield.FlagName(f.Name)+"="+value)
		}
		var got T
		app := cli.App{Flags: set.Flags(), Action: func(c *cli.Context) error {
			return set.Apply(c, &got, func(flag string) (time.Time, error) { return time.Parse(time.RFC3339, c.String(flag)) })
		}}
		if err := app.Run(args); err != nil || !reflect.DeepEqual(got, fieldtest.Decode[T](t, f)) {
			t.Errorf("%q: got %+v, %v", args, got, err)
		}
	}
}

// flagValues converts a JSON value to the values of a flag.
func flagValues(example string) (values []string) {
	if json.Unmarshal([]byte(example), &values) == nil || json.Unmarshal([]byte("["+example+"]"), &values) == nil {
		return values
	}
	return []string{example}
}
