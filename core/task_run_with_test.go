package core_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestRunWithAnotherPayload checks that each RunWith call runs the job once, immediately, with the
// given payload. The job keeps its own payload, schedule and pause, and its status includes the
// runs.
func TestRunWithAnotherPayload(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		p := c.Start(core.Options{}, func(_ context.Context, run core.Run) error {
			if string(run.Payload.Bytes()) == `"bad"` && run.Attempt == 1 {
				return errors.New("bad payload")
			}
			return nil
		})
		labels := map[string]string{"team": "ops"}
		c.Put(core.Job{
			ID: "report", Handler: "work", Payload: core.JSON("own"), Schedule: core.Every(time.Hour), Labels: labels,
			Retry: core.Retry{Max: 1, Delay: time.Second}, Disconnect: core.DisconnectStop,
		})
		client := c.Client()
		if err := client.Pause(t.Context(), "report", "", time.Time{}); err != nil {
			t.Fatal(err)
		}
		for _, payload := range []string{"good", "bad"} {
			asked := time.Now()
			trigger, err := client.RunWith(t.Context(), "report", core.JSON(payload))
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
			ran := c.Ran(trigger.Job)
			if len(ran) == 0 || string(ran[0].Payload.Bytes()) != `"`+payload+`"` || !ran[0].Fire.Equal(trigger.Fire) || ran[0].Cause != core.CauseManual {
				t.Fatalf("%s: ran %+v, want %v", payload, ran, trigger)
			}
			if late := ran[0].At.Sub(asked); late > 500*time.Millisecond || ran[0].Labels["team"] != "ops" || ran[0].Labels[core.LabelRunOf] != "report" {
				t.Errorf("%s: ran %v late with the labels %v", payload, late, ran[0].Labels)
			}
			if d := c.Job(trigger.Job).Disconnect; d != core.DisconnectStop {
				t.Errorf("%s: disconnect is %v, not the job's", payload, d)
			}
			o := c.Job("report").Recent[0]
			if o.Trigger != trigger || o.Kind != core.Succeeded {
				t.Errorf("%s: the job's latest outcome is %+v", payload, o)
			}
			if payload == "bad" && (len(o.Attempts.All()) != 1 || o.Attempts.All()[0].Error != "bad payload") {
				t.Errorf("the first attempt: %+v", o.Attempts)
			}
		}
		if js := c.Job("report"); js.Counts.Fires != 0 || js.Paused == nil || string(js.Payload.Bytes()) != `"own"` || len(js.Recent) != 2 {
			t.Errorf("the job itself: %+v", js)
		}
		if len(c.Ran("report")) != 0 {
			t.Error("the job ran itself")
		}
		if _, err := client.RunWith(t.Context(), "nothing", core.JSON(1)); !errors.Is(err, core.ErrNotFound) || !strings.Contains(err.Error(), `"nothing"`) {
			t.Errorf("a job that does not exist: %v", err)
		}
		var field *core.FieldError
		if _, err := client.RunWith(t.Context(), "report", core.JSON(make(chan int))); !errors.As(err, &field) || field.Field != "payload" {
			t.Errorf("an invalid payload: %v", err)
		}
		p.Stop()
		c.Running.Wait()
	})
}

// TestRunWithOnEveryPod checks that RunWith runs an every_pod job on exactly the pods that have the
// required label.
func TestRunWithOnEveryPod(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		for range 2 {
			c.Start(core.Options{Labels: map[string]string{"disk": "ssd"}}, nil)
		}
		c.Start(core.Options{}, nil)
		time.Sleep(5 * time.Second)
		c.Put(core.Job{ID: "trim", Handler: "work", Schedule: core.Manual(), EveryPod: "disk=ssd"})
		trigger, err := c.Client().RunWith(t.Context(), "trim", core.JSON("deep"))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if ran := c.Ran(trigger.Job); len(ran) != 2 {
			t.Errorf("it ran %d times, want 2: %+v", len(ran), ran)
		}
		if js := c.Job(trigger.Job); js.Counts.Succeeded != 2 || !js.Finished {
			t.Errorf("the run of the job is %+v", js)
		}
	})
}
