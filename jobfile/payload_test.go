package jobfile

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

func decodePayload(value string) (string, error) {
	read, err := Read("jobs.yaml", strings.NewReader("id: a\nschedule: manual\npayload:\n  to:\n    - "+value))
	if err != nil {
		return "", err
	}
	return string(read.Jobs[0].Payload.Bytes()), nil
}

func TestPayloadValuesAreKeptAsWritten(t *testing.T) {
	for value, want := range map[string]string{
		"1e3": "1e3", "1.10": "1.10", "-0": "-0", "null": "null",
		"123456789012345678901234567890": "123456789012345678901234567890",
		"2027-01-01":                     `"2027-01-01"`, "2027-1-1 1:02:03": `"2027-1-1 1:02:03"`, "12:30": `"12:30"`, "no": `"no"`, "1.2.3": `"1.2.3"`,
	} {
		if got, err := decodePayload(value); err != nil || got != `{"to":[`+want+`]}` {
			t.Errorf("%s became %s, %v", value, got, err)
		}
	}
}

func TestPayloadValuesThatYAMLWouldAlterNeedQuotes(t *testing.T) {
	for value := range strings.FieldsSeq("+15551234567 +1.5 0123 089 0123.5 0e1_0 0x1F 0o17 0b101 1_000 .5 1. +1e3 +123456789012345678901234567890 ~") {
		if got, err := decodePayload(value); err == nil || !strings.Contains(err.Error(), "jobs.yaml:5: ") || !strings.Contains(err.Error(), value) {
			t.Errorf("%s became %s, %v", value, got, err)
		}

		read, err := Read("jobs.yaml", strings.NewReader(fmt.Sprintf("{id: a, schedule: manual, payload: [%q]}", value)))
		if err != nil {
			t.Fatal(err)
		}
		var export bytes.Buffer
		if err := (&File{Jobs: read.Jobs}).Write(&export, YAML); err != nil {
			t.Fatal(err)
		}
		if read, err = Read("export", &export); err != nil || string(read.Jobs[0].Payload.Bytes()) != `["`+value+`"]` {
			t.Errorf("the quoted %s did not survive an export: %v", value, err)
		}
	}
}

func TestOnlyNumericFieldsAcceptYAMLNumbers(t *testing.T) {
	read, err := Read("jobs.yaml", strings.NewReader("{id: a, schedule: every 1h, priority: +5, max_runs: 1_000}"))
	if err != nil || read.Jobs[0].Priority != 5 || read.Jobs[0].MaxRuns != 1000 {
		t.Errorf("got %+v, %v", read, err)
	}
	for _, field := range []string{"description: +1555", "labels: {phone: +1555}"} {
		_, err := Read("jobs.yaml", strings.NewReader("{id: a, schedule: manual, "+field+"}"))
		if err == nil || !strings.Contains(err.Error(), `quote it: "+1555"`) {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestJSONIsNotAltered(t *testing.T) {
	for payload, want := range map[string]string{
		`{"a": 1, "a": 2}`:      `jobs.json:2: duplicate key "a"`,
		`{"a": 1, "\u0061": 2}`: `jobs.json:2: duplicate key "a"`,
		`"\ud800 alone"`:        "jobs.json:2: invalid surrogate",
		"\"caf\xe9\"":           "jobs.json:2: ",
	} {
		_, err := Read("jobs.json", strings.NewReader(`{"id": "a", "schedule": "manual",`+"\n"+`"payload": `+payload+"}"))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", payload, err, want)
		}
	}
}
