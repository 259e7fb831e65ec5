package cli

import (
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

func TestMessagesOmitAnEmptyActorOrReason(t *testing.T) {
	withFleet(t, 1, noWork, func(f *virtualFleet) {
		program, err := core.New(f.store.Connect(), nil)
		if err == nil {
			err = admin.New(program).Cordon(f.t.Context(), "p000", "")
		}
		if err != nil {
			f.t.Fatal(err)
		}
		f.run(0, "maintenance status", "pod p000 is cordoned\n")

		f.run(0, "job add a1 --handler work --every 1h")
		f.run(0, "job add a2 --handler work --every 1h")
		f.run(0, "job pause a1 --until +1h")
		f.run(0, "job pause a2 --reason audit")
		f.run(0, "job pause --prefix a --reason long --dry-run", "such as an unexplained pause of a1 until")
		f.run(0, "job resume --prefix a --dry-run", `such as an unexplained pause (a1) and "audit" (a2)`)
	})
}
