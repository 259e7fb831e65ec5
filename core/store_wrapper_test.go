package core_test

import (
	"context"
	"testing"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

type plainWrapper struct{ core.Store }

type fixedCounter struct{ core.Store }

func (fixedCounter) CountDue(context.Context, core.DueQuery) (int, error) { return 42, nil }

func TestWrapperKeepsOptionalInterfaces(t *testing.T) {
	t.Parallel()
	type hidden interface{ core.Store }
	store := memory.New()
	tests := []struct {
		name    string
		wrapper core.Store
		found   bool
		count   int
	}{
		{"value", plainWrapper{store}, true, 0},
		{"pointer to a nested wrapper", &plainWrapper{plainWrapper{store}}, true, 0},
		{"overridden method", plainWrapper{fixedCounter{store}}, true, 42},
		{"other type name", struct{ hidden }{store}, false, 0},
		{"no store", plainWrapper{}, false, 0},
	}
	for _, test := range tests {
		counter, found := core.As[core.DueCounter](test.wrapper)
		if found != test.found {
			t.Errorf("%s: found is %t", test.name, found)
		} else if found {
			if n, err := counter.CountDue(t.Context(), core.DueQuery{Queue: core.DefaultQueue, Limit: 1}); err != nil || n != test.count {
				t.Errorf("%s: got %d, %v; want %d", test.name, n, err, test.count)
			}
		}
	}
}
