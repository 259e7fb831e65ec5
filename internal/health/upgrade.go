package health

import (
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

// Upgrade describes what is left to do about the store's level, in at most one finding.
func Upgrade(u admin.Upgrade) []core.Finding {
	f := core.Finding{Setting: string(Upgrading)}
	older := strings.Join(u.OlderPods, ", ")
	switch {
	case older != "" && u.Level >= u.Latest:
		f.Severe = true
		f.Problem = "pods that are too old for the store's level can miss work or run it out of order: " + older
		f.Remedy = "upgrade or stop these pods"
	case older != "":
		f.Problem = "the upgrade cannot be finished while pods run an older version: " + older
		f.Remedy = "upgrade these pods, and then run belfry upgrade finish"
	case u.Level < u.Latest:
		f.Problem = "no older pod is running, so the upgrade can be finished"
		f.Remedy = "run belfry upgrade finish"
	default:
		return nil
	}
	return []core.Finding{f}
}
