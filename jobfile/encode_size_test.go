package jobfile

import (
	"bytes"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

func TestPayloadThatEscapingMakesTooLarge(t *testing.T) {
	const limit = 256 << 10
	for _, unit := range []string{"<", ">&", "\u2028\u2029", `\\u003c\\<\"`} {
		text := []byte(`"` + strings.Repeat(unit, (limit-2)/len(unit)) + `"`)
		jobs := []core.Job{{ID: "a", Schedule: core.Manual(), Payload: core.RawJSON(text)}}
		for _, format := range []Format{YAML, JSON} {
			var b bytes.Buffer
			if err := (&File{Jobs: jobs}).Write(&b, format); err != nil {
				t.Fatal(err)
			}
			back := decode(t, "f."+string(format), b.String())
			if !bytes.Equal(back[0].Payload.Bytes(), text) {
				t.Errorf("%s: the payload of %q has changed", format, unit)
			}
			if changes, err := Diff(jobs, back); err != nil || changes[0].Kind != Same {
				t.Errorf("%s: importing %q gives %v, %v", format, unit, changes, err)
			}
		}
	}
}
