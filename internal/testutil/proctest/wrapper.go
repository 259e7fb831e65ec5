package proctest

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

const patientWrapper = `#!/bin/sh
export BELFRY_BENCH_SESSION_TTL=%[1]v
case $1 in
'' | -* | help | __complete | bench-host) ;;
pod) shift; set -- pod --wait %[1]v --session-ttl %[1]v "$@" ;;
*) set -- --wait %[1]v "$@" ;;
esac
exec %[2]q "$@"
`

// WritePatientWrapper creates dir with a "belfry" that runs binary and raises the timeouts that a busy
// machine could exceed. The caller's own flags come later, so they take precedence.
func WritePatientWrapper(dir, binary string) error {
	return WriteWrapper(dir, fmt.Sprintf(patientWrapper, waitfor.Limit, binary))
}

// WriteWrapper creates dir with a shell script named "belfry".
func WriteWrapper(dir, script string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	syscall.ForkLock.RLock() // a child process that inherits the open file would make it busy
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(filepath.Join(dir, "belfry"), []byte(script), 0o700)
}
