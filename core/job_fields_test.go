package core

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/testutil/fieldtest"
)

// jsonNames lists the JSON names of a struct's fields, with dots for nested fields.
func jsonNames(t reflect.Type, prefix string) (names []string) {
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if field.Type.Kind() == reflect.Struct && field.Type.Field(0).Tag.Get("json") != "" {
			names = append(names, jsonNames(field.Type, name+".")...)
		} else {
			names = append(names, prefix+name)
		}
	}
	return names
}

func TestFieldsHaveRows(t *testing.T) {
	ofJob, ofTask := jsonNames(reflect.TypeFor[Job](), ""), jsonNames(reflect.TypeFor[Task](), "")
	for _, name := range slices.Concat(ofJob, ofTask) {
		if jobfield.Find(name) == nil {
			t.Errorf("add a row for %s to internal/base/jobfield/table.go", name)
		}
	}
	for _, f := range jobfield.All(jobfield.Jobs | jobfield.Tasks) {
		inJob, inTask := slices.Contains(ofJob, f.Name), slices.Contains(ofTask, f.Name)
		if f.Of&jobfield.Jobs != 0 && !inJob || (f.Of&jobfield.Tasks != 0) != inTask {
			t.Errorf("the owners of %s do not match the types (in Job: %t, in Task: %t)", f.Name, inJob, inTask)
		}
	}
}

func TestFieldsSurviveJSON(t *testing.T) {
	checkFieldsSurviveJSON[Job](t, jobfield.All(jobfield.Jobs))
	checkFieldsSurviveJSON[Task](t, jobfield.All(jobfield.Tasks))
	storedForTasks := slices.DeleteFunc(jobfield.All(jobfield.Tasks), func(f jobfield.Field) bool { return f.Index(reflect.TypeFor[Job]()) == nil })
	checkFieldsSurviveJSON[Job](t, append(storedForTasks, *jobfield.Find("schedule")))
}

func checkFieldsSurviveJSON[T any](t *testing.T, fields []jobfield.Field) {
	t.Helper()
	var got T
	want := fieldtest.Decode[T](t, fields...)
	data, err := json.Marshal(want)
	if err != nil || json.Unmarshal(data, &got) != nil {
		t.Fatal(err, string(data))
	}
	for _, f := range fields {
		if reflect.ValueOf(f.In(&got)).Elem().IsZero() || !reflect.DeepEqual(f.In(&got), f.In(&want)) {
			t.Errorf("the JSON conversions of %T lose %s", got, f.Name)
		}
	}
}

func TestFieldsOfATaskReachItsJob(t *testing.T) {
	for _, f := range jobfield.All(jobfield.Tasks) {
		if f.Name == "id" || f.Index(reflect.TypeFor[Job]()) == nil {
			continue // Enqueue turns the field into something else
		}
		task := fieldtest.Decode[Task](t, f)
		if job := task.Job(); !reflect.DeepEqual(f.In(&job), f.In(&task)) {
			t.Errorf("Task.definition loses %s", f.Name)
		}
	}
}

func TestFieldsOfARunWithAPayload(t *testing.T) {
	original := filled[Job]()
	run := publicJob(oneOffWithPayload(original.internal(), JSON("other"), "1"))
	delete(run.Labels, LabelRunOf)
	for _, f := range jobfield.All(jobfield.Jobs) {
		want := f.RunWith == jobfield.Copied
		if copied := reflect.DeepEqual(f.In(&run), f.In(original)); copied != want {
			t.Errorf("%s is copied: %t, want %t", f.Name, copied, want)
		}
	}
}
