package handlers

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

// findProgram returns the path of the named program. It searches the PATH in env first, and then
// the pod's own PATH. Like os/exec, it does not run programs from relative PATH entries.
func findProgram(name string, env []string) (string, error) {
	if filepath.Base(name) != name {
		return name, nil // already a path; a relative path is resolved against the payload's dir
	}
	list, notExecutable := lookupEnv(env, "PATH"), ""
	for _, dir := range filepath.SplitList(list) {
		if !filepath.IsAbs(dir) {
			continue
		}
		path, err := exec.LookPath(filepath.Join(dir, name))
		if err == nil {
			return path, nil
		}
		if errors.Is(err, fs.ErrPermission) && notExecutable == "" {
			notExecutable = filepath.Join(dir, name)
		}
	}
	path, err := exec.LookPath(name)
	if err != nil && notExecutable != "" {
		return "", fmt.Errorf(`%s is not executable; run "chmod +x" on it`, notExecutable)
	}
	if e, ok := errors.AsType[*exec.Error](err); ok {
		return "", fmt.Errorf("%w (searched in %s); install the program on this pod, or use its absolute path", e.Err, list)
	}
	return path, err
}

// lookupEnv returns the value of the named variable in env. If the variable appears more than once,
// the last value wins.
func lookupEnv(env []string, name string) string {
	for _, kv := range slices.Backward(env) {
		if value, ok := strings.CutPrefix(kv, name+"="); ok {
			return value
		}
	}
	return ""
}

// explainStart adds the likely cause and a remedy to an error from starting a program. This is
// needed because the operating system returns the same error for a missing program, a missing
// directory and a missing interpreter.
func explainStart(cmd *exec.Cmd, err error) error {
	if cmd.Dir != "" {
		if _, bad := os.Stat(cmd.Dir + string(filepath.Separator) + "."); bad != nil { // the trailing "." also checks permission to enter the directory
			if e, ok := errors.AsType[*fs.PathError](bad); ok {
				bad = e.Err
			}
			return fmt.Errorf("payload.dir: cannot enter %s: %w; create the directory on this pod, or use another directory", cmd.Dir, bad)
		}
	}
	path := programPath(cmd)
	var why string
	switch {
	case errors.Is(err, syscall.ENOENT):
		why = explainNotFound(path)
	case errors.Is(err, syscall.EACCES):
		why = explainPermission(path)
	case errors.Is(err, syscall.ENOEXEC):
		why = explainExecFormat(path)
	case errors.Is(err, syscall.ETXTBSY):
		why = "the file is open for writing; install new versions by writing a separate file and renaming it (mv, install)"
	case errors.Is(err, syscall.E2BIG):
		why = "the arguments and environment are too long; pass the data through stdin or in a file"
	case errors.Is(err, syscall.EAGAIN), errors.Is(err, syscall.ENOMEM), errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
		why = "the pod has run out of processes, memory or file descriptors; raise the limit (ulimit, or the container's pids.max), or lower --concurrency"
	default:
		return err
	}
	return fmt.Errorf("%w: %s", err, why)
}

// explainExit adds a hint to exit status 127 if the script's #! line has a Windows line ending. It
// returns other errors unchanged.
func explainExit(cmd *exec.Cmd, err error) error {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok || exit.ExitCode() != 127 { // env and shells exit with 127 if a command is not found
		return err
	}
	path := programPath(cmd)
	if strings.HasSuffix(interpreter(path), "\r") {
		return fmt.Errorf("%w: %s", err, explainCRLF(path))
	}
	return err
}

// programPath resolves a relative program against the command's working directory.
func programPath(cmd *exec.Cmd) string {
	if filepath.IsAbs(cmd.Path) {
		return cmd.Path
	}
	return filepath.Join(cmd.Dir, cmd.Path)
}

func explainNotFound(path string) string {
	if _, err := os.Stat(path); err != nil {
		return "install the program on this pod, or correct the path"
	}
	line := interpreter(path)
	name, _, _ := strings.Cut(strings.TrimSpace(line), " ")
	switch {
	case strings.HasSuffix(line, "\r"):
		return explainCRLF(path)
	case line != "":
		return fmt.Sprintf("the script exists, but its interpreter %s does not; install the interpreter on this pod, or correct the #! line", name)
	}
	return "the program exists, but its dynamic loader does not; build the program for this system's C library, or link it statically"
}

func explainCRLF(path string) string {
	return `the script's first line ends in a carriage return (a Windows line ending), so its interpreter is not found; run sed -i 's/\r$//' ` + path
}

func explainPermission(path string) string {
	switch info, err := os.Stat(path); {
	case err != nil:
		return fmt.Sprintf("the pod's user (%d) cannot access the path; grant search permission on all parent directories, or run the pod as another user", os.Getuid())
	case info.IsDir():
		return "the path is a directory; specify the program inside it"
	case info.Mode().Perm()&0o111 == 0:
		return `the file is not executable; run "chmod +x" on it`
	}
	return fmt.Sprintf("the pod's user (%d) may not execute the program or its interpreter, or the file system is mounted with noexec", os.Getuid())
}

func explainExecFormat(path string) string {
	head := head(path)
	switch {
	case bytes.HasPrefix(head, []byte("\xef\xbb\xbf#!")):
		return "the script begins with a byte order mark; save it as UTF-8 without the mark"
	case bytes.IndexByte(head, 0) >= 0:
		return fmt.Sprintf("the program was not built for this platform (%s/%s)", runtime.GOOS, runtime.GOARCH)
	}
	return "the script does not specify an interpreter; add a first line such as #!/bin/sh"
}

// interpreter returns the text after #! in the first line of a file. It returns "" if the file does
// not start with #!.
func interpreter(path string) string {
	line, _, _ := bytes.Cut(head(path), []byte("\n"))
	if name, ok := bytes.CutPrefix(line, []byte("#!")); ok {
		return string(name)
	}
	return ""
}

// head returns up to 256 bytes from the start of a file. It returns no bytes if the file cannot be
// read.
func head(path string) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close() //nolint:errcheck // the file is read-only
	buf := make([]byte, 256)
	n, _ := f.Read(buf) // a read error only means that there is no hint
	return buf[:n]
}
