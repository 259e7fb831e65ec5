package backendtest

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

func TestCaseNamesWhatItCouldNotTest(t *testing.T) {
	t.Parallel()
	type wrapper struct{ core.Store }
	cases := Cases()
	count := cases[slices.IndexFunc(cases, func(c Case) bool { return c.Name == "due count" })]
	for want, wrap := range map[string]func(core.Store) core.Store{
		"":                func(s core.Store) core.Store { return wrapper{s} },
		"core.DueCounter": faultstore.Bare,
	} {
		data := memory.New()
		place := Place{Connect: func(context.Context) (core.Store, error) { return wrap(data.Connect()), nil }}
		if missing, err := count.check(t.Context(), place); err != nil || strings.Join(missing, " ") != want {
			t.Errorf("got %q, %v; want %q", missing, err, want)
		}
	}
}
