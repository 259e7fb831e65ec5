package etcd

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/core"
)

// A version is an etcd server version: major, minor and patch.
type version [3]int

// line returns the major and minor version, such as "3.5".
func (v version) line() string { return fmt.Sprintf("%d.%d", v[0], v[1]) }

// before reports whether v is older than other.
func (v version) before(other version) bool { return slices.Compare(v[:], other[:]) < 0 }

// minVersion returns the oldest etcd version that belfry supports.
func minVersion() version { return version{3, 5, 0} }

// minSafeVersion returns the oldest etcd version whose members stay consistent after a crash.
func minSafeVersion() version { return version{3, 5, 6} }

// parseVersion parses a server version such as "3.6.0-rc.1".
func parseVersion(text string) (v version, err error) {
	plain, _, _ := strings.Cut(text, "-")
	parts := strings.Split(plain, ".")
	for i := range min(len(v), len(parts)) {
		if v[i], err = strconv.Atoi(parts[i]); err != nil {
			return version{}, fmt.Errorf("version %q: %w", text, err)
		}
	}
	return v, nil
}

// checkVersion returns an error if the server is too old or its version cannot be parsed.
func checkVersion(text string) error {
	v, err := parseVersion(text)
	if err != nil {
		return fmt.Errorf("%w: %w; the server may not be etcd, so check the host and the port", core.ErrRefused, err)
	}
	if v.before(minVersion()) {
		return fmt.Errorf("%w: etcd %s is too old; upgrade it to %s or newer, one minor version at a time", core.ErrRefused, text, minVersion().line())
	}
	return nil
}

// unsafeVersion returns a problem and a remedy if the given etcd release can corrupt its data, and
// empty strings otherwise. The store still opens such servers, because rejecting them would stop
// existing deployments at their next restart.
func unsafeVersion(text string) (problem, remedy string) {
	v, err := parseVersion(text)
	if err != nil || v.before(minVersion()) || !v.before(minSafeVersion()) {
		return "", ""
	}
	return fmt.Sprintf("etcd %s can corrupt its data in a crash; the etcd maintainers advise against using 3.5.0 to 3.5.5", text), "upgrade etcd to the latest 3.5 release"
}

// permissionDenied reports whether err is etcd's permission error. etcd 3.5.28 to 3.5.31 and 3.6.0
// to 3.6.11 return it when a user other than root requests the status. All of those releases are
// new enough for belfry.
func permissionDenied(err error) bool {
	return err != nil && classify(err).prefix == rpctypes.ErrPermissionDenied.Error()
}

// versionFindings reports unsafe, mixed or unreadable server versions.
func (v *clusterStatus) versionFindings() []core.Finding {
	var found remote.Findings
	lines := make(map[string]string)
	for _, e := range v.reachable() {
		version, err := parseVersion(e.status.GetVersion())
		if err != nil {
			continue
		}
		lines[version.line()] = e.addr
		if problem, remedy := unsafeVersion(e.status.GetVersion()); problem != "" {
			found.Severe("version", e.addr+": "+problem, remedy)
		}
	}
	if len(lines) > 1 {
		found.Add("version", "the members run different etcd versions: "+pairs(lines, "%[1]s at %[2]s"), "finish the upgrade")
	}
	if slices.ContainsFunc(v.endpoints, func(e endpointStatus) bool { return permissionDenied(e.err) }) {
		found.Add("version", "the version and database size were not checked, because this etcd reports them only to the root user (as 3.5.28 to 3.5.31 and 3.6.0 to 3.6.11 do)",
			"upgrade etcd to the latest patch release of its minor version")
	}
	return found
}
