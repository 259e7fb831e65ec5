package core

import (
	"reflect"
	"testing"
	"time"
)

func TestFieldsOfAPresetFillOnlyUnsetOptions(t *testing.T) {
	t.Parallel()
	const kind Kind[int] = "mail"
	full := *filled[Task]()
	withoutID := full
	withoutID.ID = ""
	defaults := Task{Queue: "bulk", Retry: Retry{Max: 3, Delay: time.Minute}, Labels: map[string]string{"team": "a", "tier": "free"}}
	for name, test := range map[string]struct{ defaults, task, want Task }{
		"every default": {defaults: full, want: withoutID},
		"no defaults":   {task: full, want: full},
		"merged": {
			defaults: defaults,
			task:     Task{Queue: "urgent", Retry: Retry{Max: NoTaskRetries}, Labels: map[string]string{"tier": "paid"}},
			want:     Task{Queue: "urgent", Retry: Retry{Max: NoTaskRetries, Delay: time.Minute}, Labels: map[string]string{"team": "a", "tier": "paid"}},
		},
		"at most once": {defaults: Task{Retry: defaults.Retry}, task: Task{AtMostOnce: true}, want: Task{AtMostOnce: true}},
	} {
		test.want.Handler, test.want.Payload = "mail", JSON(7)
		if got := kind.With(test.defaults).Task(7, test.task); !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s:\n got %+v\nwant %+v", name, got, test.want)
		}
	}
	if defaults.Labels["tier"] != "free" {
		t.Error("a task has changed the default labels")
	}
}
