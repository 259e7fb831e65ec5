package jobdef

import (
	"encoding/json"
	"testing"

	"github.com/belfry-io/belfry/core/internal/schedule"
)

func TestHTTPOptionsNeedNewerPods(t *testing.T) {
	for payload, hidden := range map[string]bool{
		`{"expect_status":[204]}`: true, `{"Follow_Redirects":null}`: true, `{"body":{"expect_status":1}}`: false,
	} {
		s := NewSpec(Job{ID: "a", Handler: "http", Schedule: schedule.Manual(), Payload: Bytes([]byte(payload))}, 1)
		b, err := EncodeSpec(s)
		var v specJSON
		if err != nil || json.Unmarshal(b, &v) != nil {
			t.Fatalf("%s: %v", b, err)
		}
		if got := v.Handler == newerHandler && v.Newer.Handler == newerHandler; got != hidden {
			t.Errorf("%s: hidden from versions 0.1.0 and 0.2.0: %t", b, got)
		}
		if got, err := DecodeSpec(b); err != nil || got.Handler != "http" {
			t.Errorf("%s: decoded %+v, %v", b, got, err)
		}
	}
}
