package fleet

import "testing"

// A pod of version 0.6.0 must not count as outdated during a rolling upgrade.
func TestGenerationOfVersion060(t *testing.T) {
	t.Parallel()
	const heartbeat = `{"mv":true,"lanes":true,"mon":true,"takes":true,"ej":true}`
	if info, err := DecodeInfo([]byte(heartbeat)); err != nil || info.Generation() != Version6 {
		t.Errorf("got generation %d and the error %v, want %d", info.Generation(), err, Version6)
	}
}
