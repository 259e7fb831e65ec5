//go:build unix

package handlers

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os/exec"
	"sync"
	"syscall"
)

// watchdogScript tracks the sessions that its input adds and removes. The input ends when the pod
// exits, even by SIGKILL, and the script then kills the processes of the remaining sessions. It
// repeats the search because a process can fork in the meantime. Without /proc, it finds only each
// session's first process group.
const watchdogScript = `# Kills the programs of a scheduler pod if that pod dies.
trap '' HUP INT TERM
while read -r change id; do
	case $change in
	add) export "session_$id=" ;;
	remove) unset "session_$id" ;;
	esac
done
for variable in $(set); do
	case $variable in session_[0-9]*) id=${variable#*_}; live="$live ${id%=*}" ;; esac
done
[ -n "$live" ] || exit
for pass in 1 2 3; do
	for id in $live; do kill -9 "-$id"; done
	for stat in /proc/[0-9]*/stat; do
		read -r line <"$stat" || continue
		set -- ${line##*) }
		case "$live " in *" $4 "*) kill -9 "${line%% *}" ;; esac
	done
done`

// A watchdog is a process that kills the sessions of the running programs when this process dies.
// It is a shell instead of a second belfry, so that "killall -9 belfry" does not end it too.
type watchdog struct {
	mu       sync.Mutex
	sessions map[int]bool
	cmd      *exec.Cmd
	input    io.Writer // nil if the process is not running
}

var podWatchdog = watchdog{sessions: map[int]bool{}} //nolint:gochecknoglobals // it watches the whole process

// prepareWatchdog starts the watchdog unless it is running.
func prepareWatchdog() error {
	w := &podWatchdog
	w.mu.Lock()
	defer w.mu.Unlock()
	w.send("check", 0) // notices a watchdog that has been killed
	if w.input != nil {
		return nil
	}

	w.cmd = &exec.Cmd{
		Path: "/bin/sh", Args: []string{"sh", "-c", watchdogScript}, Env: []string{}, Dir: "/",
		SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	input, err := w.cmd.StdinPipe()
	if err == nil {
		err = w.cmd.Start()
	}
	switch {
	case errors.Is(err, fs.ErrNotExist): // a container without a shell, whose processes all end with the pod
		return nil
	case err != nil:
		return fmt.Errorf("cannot start the watchdog that kills programs if the pod dies: %w; check the pod's resource limits and sandbox settings", err)
	}
	w.input = input
	for id := range w.sessions {
		w.send("add", id)
	}
	return nil
}

// watch has the watchdog guard a session until release is called.
func watch(session int) (release func()) {
	w := &podWatchdog
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sessions[session] = true
	w.send("add", session)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.sessions, session)
		w.send("remove", session)
	}
}

// send writes a line to the watchdog. If that has been killed, the next run starts a new one.
func (w *watchdog) send(change string, session int) {
	if w.input == nil {
		return
	}
	if _, err := fmt.Fprintln(w.input, change, session); err != nil {
		_ = w.cmd.Wait() // reaps the process and closes the pipe
		w.input = nil
	}
}
