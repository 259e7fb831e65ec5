// Package helm lints and renders the chart with Helm's own code, and generates the plain manifests
// in deploy/kubernetes from it. It is a separate module, so that only the release tier downloads
// and compiles Helm's dependencies.
package helm

import (
	"os"
	"path"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
)

const chartDir = "belfry"

func parseValues(t *testing.T, text string) map[string]any {
	t.Helper()
	values, err := common.ReadValues([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return values
}

func readValues(t *testing.T, name string) map[string]any {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return parseValues(t, string(text))
}

// renderFiles returns the output of every template, including the notes, by its path.
func renderFiles(release string, values map[string]any) (map[string]string, error) {
	chart, err := loader.Load(chartDir)
	if err != nil {
		return nil, err
	}
	options := common.ReleaseOptions{Name: release, Namespace: "default", IsInstall: true}
	input, err := util.ToRenderValues(chart, values, options, common.DefaultCapabilities)
	if err != nil {
		return nil, err
	}
	return engine.Render(chart, input)
}

// render does the work of `helm template`. It returns the manifests by the name of their template,
// and omits the templates that create no object.
func render(release string, values map[string]any) (map[string]string, error) {
	files, err := renderFiles(release, values)
	if err != nil {
		return nil, err
	}
	manifests := map[string]string{}
	for name, text := range files {
		text = strings.TrimSpace(text)
		if text != "" && path.Ext(name) == ".yaml" {
			manifests[path.Base(name)] = text + "\n"
		}
	}
	return manifests, nil
}
