package format

import (
	"encoding/json"
	"testing"
	"time"
)

// TestMarshalKeepsTheStoredBytes covers the cases in which the defaults of encoding/json/v2 differ.
func TestMarshalKeepsTheStoredBytes(t *testing.T) {
	t.Parallel()
	value := struct {
		Text  string          `json:"text"`
		List  []int           `json:"list"`
		None  map[string]int  `json:"none"`
		Map   map[string]int  `json:"map"`
		Zero  int             `json:"zero,omitempty"`
		Empty *string         `json:"empty,omitempty"`
		Raw   json.RawMessage `json:"raw"`
		Took  time.Duration   `json:"took"`
	}{
		Text: "<&>\u2028\xff\b", Map: map[string]int{"c": 3, "b": 2, "a": 1}, Empty: new(""),
		Raw: json.RawMessage(`{"a": "\u003c\/", "a": 1.0}`), Took: time.Second,
	}
	want := `{"text":"<&>\u2028` + "\ufffd" + `\b","list":null,"none":null,"map":{"a":1,"b":2,"c":3},"empty":"",` +
		`"raw":{"a":"\u003c\/","a":1.0},"took":1000000000}`
	if got := string(MarshalPlain(value)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
