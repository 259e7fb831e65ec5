package jobfile

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// An exported payload can be imported again, even if it fits the depth limit only by itself.
func TestExportNearTheDepthLimit(t *testing.T) {
	for depth := maxDepth - 4; depth <= maxDepth+1; depth++ {
		payload := strings.Repeat("[", depth) + "1" + strings.Repeat("]", depth)
		job := core.Job{ID: "deep", Schedule: core.Every(time.Hour), Payload: core.Bytes([]byte(payload))}
		for _, format := range []Format{JSON, YAML} {
			var file bytes.Buffer
			if err := (&File{Jobs: []core.Job{job}}).Write(&file, format); err != nil {
				t.Fatal(err)
			}
			read, err := Read("export", &file)
			if err != nil || string(read.Jobs[0].Payload.Bytes()) != payload {
				t.Errorf("depth %d, format %v: %v", depth, format, err)
			}
		}
	}
}

func TestExportOfADeepPayloadStaysSmall(t *testing.T) {
	payload := strings.Repeat(`[{"a:b":`, 200) + `["x, y","c:d","no",null,1]` + strings.Repeat("}]", 200)
	job := core.Job{ID: "deep", Schedule: core.Every(time.Hour), Payload: core.Bytes([]byte(payload))}
	for _, format := range []Format{JSON, YAML} {
		var file bytes.Buffer
		if err := (&File{Jobs: []core.Job{job}}).Write(&file, format); err != nil || file.Len() > 2*len(payload) {
			t.Fatalf("format %v: got %d bytes for %d: %v", format, file.Len(), len(payload), err)
		}
		if read, err := Read("export", &file); err != nil || string(read.Jobs[0].Payload.Bytes()) != payload {
			t.Errorf("format %v: the payload has changed: %v", format, err)
		}
	}
}
