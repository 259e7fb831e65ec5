package helm

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the manifests in deploy/kubernetes")

const (
	manifestsDir = "../kubernetes"
	header       = "# Generated from the Helm chart with deploy/helm/%s by `make manifests`. DO NOT EDIT.\n"
)

// generate returns all generated files by their path in manifestsDir. The tests that need no Helm
// read the files in testdata: deploy/kubernetes validates them, and deploy/podspec runs their pods.
func generate(t *testing.T) map[string]string {
	t.Helper()
	files := map[string]string{}
	renderFile := func(valuesFile string) map[string]string {
		manifests, err := render("belfry", readValues(t, valuesFile))
		if err != nil {
			t.Fatalf("%s: %v", valuesFile, err)
		}
		return manifests
	}

	for _, base := range []string{"raft", "store"} {
		valuesFile := "values/" + base + ".yaml"
		for template, text := range renderFile(valuesFile) {
			files[base+"/"+template] = fmt.Sprintf(header, valuesFile) + text
		}
	}

	const monitoringValues = "values/monitoring.yaml"
	monitored := renderFile(monitoringValues)
	for template, name := range map[string]string{"monitor.yaml": "monitor.yaml", "monitor-network.yaml": "network.yaml"} {
		files["monitoring/"+name] = fmt.Sprintf(header, monitoringValues) + monitored[template]
	}

	for _, example := range []string{"raft-options", "redis-options"} {
		valuesFile := "testdata/" + example + ".yaml"
		manifests := renderFile(valuesFile)
		templates := slices.Sorted(maps.Keys(manifests))
		manifests["kustomization.yaml"] = "resources: [" + strings.Join(templates, ", ") + "]\n"
		for name, text := range manifests {
			files["testdata/"+example+"/"+name] = fmt.Sprintf(header, valuesFile) + text
		}
	}
	return files
}

func TestManifestsAreCurrent(t *testing.T) {
	files := generate(t)
	for name, want := range files {
		path := filepath.Join(manifestsDir, name)
		if *update {
			write(t, path, want)
		}
		got, err := os.ReadFile(path)
		if err != nil || string(got) != want {
			t.Errorf("%s differs from the chart; run make manifests", path)
		}

		dir, base := filepath.Split(path)
		if base == "kustomization.yaml" {
			continue
		}
		kustomization, _ := os.ReadFile(dir + "kustomization.yaml")
		if !*update && !strings.Contains(string(kustomization), base) {
			t.Errorf("%skustomization.yaml does not list %s; add the file to its resources", dir, base)
		}
	}

	for name := range files {
		siblings, _ := filepath.Glob(filepath.Join(manifestsDir, filepath.Dir(name), "*.yaml"))
		for _, path := range siblings {
			sibling := filepath.Join(filepath.Dir(name), filepath.Base(path))
			if files[sibling] == "" && filepath.Base(path) != "kustomization.yaml" {
				t.Fatalf("the chart does not generate %s; delete the file, or add a template for it", path)
			}
		}
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	err := os.MkdirAll(filepath.Dir(path), 0o750)
	if err != nil {
		t.Fatal(err)
	}
	err = os.WriteFile(path, []byte(text), 0o600)
	if err != nil {
		t.Fatal(err)
	}
}
