package main

import (
	"os"
	"testing"
	"time"
)

func TestTreeCPU(t *testing.T) {
	for cpu := 0.0; cpu == 0; { // the loop itself uses CPU time
		var err error
		if cpu, err = treeCPU(os.Getpid()); err != nil || cpu < 0 {
			t.Fatalf("of this process: %v, %v", cpu, err)
		}
	}
	if _, err := treeCPU(-1); err == nil {
		t.Error("a process that does not exist has a CPU time")
	}
}

func TestAsynqSpec(t *testing.T) {
	for every, want := range map[time.Duration]string{time.Second: "@every 1s", 5 * time.Minute: "*/5 * * * *", time.Hour: "", 2 * time.Second: "", 7 * time.Minute: ""} {
		if got, err := asynqSpec(every); got != want || (err == nil) != (want != "") {
			t.Errorf("%v: got %q, %v", every, got, err)
		}
	}
}
