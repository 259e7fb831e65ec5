package output

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// TestYAMLMatchesJSON checks that ToYAML preserves all values, including strings that resemble
// other YAML types.
func TestYAMLMatchesJSON(t *testing.T) {
	t.Parallel()
	in := map[string]any{
		"strings": []any{"", "true", "null", "1", "1.5", "0x10", "2026-01-02", "a: b", "- a", "#c", "~", "line\nline\n", "\u0000\x1b", "\u2028", "é", "😀", "no", " x "},
		"numbers": []any{1.0, -2.5, 1e300},
		"empty":   map[string]any{"list": []any{}, "map": map[string]any{}, "null": nil},
		"bool":    true,
	}
	data, err := json.Marshal(in)
	if err != nil {
		t.Fatal(err)
	}
	text, err := ToYAML(data)
	if err != nil {
		t.Fatal(err)
	}
	var out map[string]any
	if err := yaml.Unmarshal(text, &out); err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	back, err := json.Marshal(out)
	if err != nil {
		t.Fatal(err)
	}
	var again map[string]any
	if err := json.Unmarshal(back, &again); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(in, again) {
		t.Errorf("got %v\nwant %v\nfrom\n%s", again, in, text)
	}
	if strings.HasPrefix(string(text), "{") {
		t.Errorf("still looks like JSON: %s", text)
	}
}

func TestDeepValuesAreNotIndented(t *testing.T) {
	t.Parallel()
	deep := json.RawMessage(strings.Repeat(`[{"a":`, 4900) + `"x, y"` + strings.Repeat("}]", 4900))
	var want any
	if err := json.Unmarshal(deep, &want); err != nil {
		t.Fatal(err)
	}
	for format, unmarshal := range map[string]func([]byte, any) error{FormatJSON: json.Unmarshal, FormatYAML: yaml.Unmarshal} {
		text, err := Encode(deep, format)
		if err != nil || len(text) > 2*len(deep) {
			t.Fatalf("%s: got %d bytes for %d: %v", format, len(text), len(deep), err)
		}
		var got any
		if err := unmarshal(text, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the value has changed: %v", format, err)
		}
	}
}
