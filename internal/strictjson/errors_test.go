package strictjson

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/belfry-io/belfry/core"
)

func TestTypeErrorsNameNoInternalType(t *testing.T) {
	for field, want := range map[string]string{"overlap": "string", "schedule": "string", "timeout": "string", "retry": "object", "keep": "integer"} {
		err := json.Unmarshal([]byte(`{"`+field+`": true}`), &core.Job{})
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); !ok || jsonTypeOf(wrong.Type) != want {
			t.Errorf("%s: got %v, want an error that asks for the type %s", field, err, want)
		}
	}
}
