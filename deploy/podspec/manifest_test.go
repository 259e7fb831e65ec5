package podspec

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"
)

// An object holds the fields of a workload or a ConfigMap that determine how a pod starts.
type object struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string
	Spec     struct {
		Replicas    int
		ServiceName string
		Template    struct{ Spec podSpec }
	}
}

type podSpec struct {
	Containers []container
	Volumes    []volume

	TerminationGracePeriodSeconds int
}

type container struct {
	Args           []string
	Env            []variable
	VolumeMounts   []struct{ Name, MountPath string }
	ReadinessProbe struct{ HTTPGet struct{ Path string } }
}

type variable struct {
	Name, Value string
	ValueFrom   struct {
		FieldRef     struct{ FieldPath string }
		SecretKeyRef struct{ Key string }
	}
}

type volume struct {
	Name      string
	ConfigMap struct{ Name string }
	Secret    struct{ Items []struct{ Key, Path string } }
}

// readObjects decodes the manifests in dir. It converts them to JSON, whose decoder ignores the
// case of field names.
func readObjects(t *testing.T, dir string) []object {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(dir, "*.yaml"))
	objects := make([]object, len(names))
	for i, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		var tree any
		if err := yaml.Unmarshal(text, &tree); err != nil {
			t.Fatal(name, err)
		}
		text, err = json.Marshal(tree)
		if err != nil {
			t.Fatal(name, err)
		}
		if err := json.Unmarshal(text, &objects[i]); err != nil { //nolint:musttag // the keys differ from the fields only in case
			t.Fatal(name, err)
		}
	}
	return objects
}
