package fleet

import "testing"

func TestGenerationOfEachRelease(t *testing.T) {
	t.Parallel()
	for heartbeat, want := range map[string]Generation{
		`{}`:                                  Version2,
		`{"mv":true}`:                         Version3,
		`{"mv":true,"lanes":true,"mon":true}`: Version4,
		`{"mv":true,"lanes":true,"mon":true,"takes":true}`:           Version5,
		`{"mv":true,"lanes":true,"mon":true,"takes":true,"ej":true}`: Version6,
	} {
		if info, err := DecodeInfo([]byte(heartbeat)); err != nil || info.Generation() != want {
			t.Errorf("%s: got generation %d and the error %v, want %d", heartbeat, info.Generation(), err, want)
		}
	}
}
