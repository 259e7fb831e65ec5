package dispatch_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/storetype"
)

const keyPrefix = "job/work~"

// A scriptHost is a pod with a store in memory. It logs the calls of the dispatcher.
type scriptHost struct {
	dispatcher *dispatch.Dispatcher
	share      dispatch.Share
	records    map[string]dispatch.Observation
	missed     string // the key that the next page lacks
	down       bool   // reads of lanes fail
	hanging    string // "groups" or "loads", if those responses go to heldBack
	heldBack   []func()
	responses  []func()
	log        []string
}

func (h *scriptHost) logf(format string, args ...any) {
	h.log = append(h.log, strings.ReplaceAll(fmt.Sprintf(format, args...), keyPrefix, ""))
}

func (h *scriptHost) Share(_, _ string) *dispatch.Share { return &h.share }

func (*scriptHost) RoundTrip() time.Duration { return time.Millisecond }

func (h *scriptHost) Scan() { h.logf("scan") }

func (h *scriptHost) NoteGap() { h.logf("gap") }

func (h *scriptHost) Release(t *dispatch.Task) { h.logf("release %s", t.Key()) }

func (h *scriptHost) Send(offers []dispatch.Offer) {
	for _, offer := range offers {
		h.logf("offer %s urgent=%v", offer.Key, offer.Urgent)
	}
}

func (h *scriptHost) Read(read *dispatch.Read) {
	if h.down {
		h.logf("read fails")
		h.responses = append(h.responses, func() { h.dispatcher.HandlePage(read, nil, errors.New("the shard is down")) })
		return
	}
	var page []dispatch.Observation
	for _, query := range read.Queries() {
		if page = h.due(query); len(page) > 0 {
			break
		}
	}
	respond := func() { h.dispatcher.HandlePage(read, page, nil) }
	if h.hanging == "groups" && lane.LineAt(clock.FromTime(read.Queries()[0].From)) >= lane.FirstGroupLine {
		h.logf("read hangs")
		h.heldBack = append(h.heldBack, respond)
		return
	}

	var keys []string
	for i := range page {
		keys = append(keys, page[i].Key)
	}
	if len(page) > 0 {
		h.logf("read %v", keys)
		h.missed = ""
	}
	h.responses = append(h.responses, respond)
}

func (h *scriptHost) due(query storetype.DueQuery) (page []dispatch.Observation) {
	inIndexOrder := func(a, b dispatch.Observation) int {
		return cmp.Or(cmp.Compare(a.Position, b.Position), cmp.Compare(a.Key, b.Key))
	}
	start := dispatch.Observation{Position: clock.FromTime(query.From), Key: query.AfterKey}
	for _, o := range slices.SortedFunc(maps.Values(h.records), inIndexOrder) {
		inRange := o.InLane && inIndexOrder(o, start) > 0 && o.Position < clock.FromTime(query.To)
		if inRange && o.Key != h.missed && len(page) < query.Limit {
			page = append(page, o)
		}
	}
	return page
}

func (h *scriptHost) Fetch(fetch *dispatch.Fetch) {
	var result []dispatch.Observation
	for _, key := range fetch.Query.Keys {
		o := h.records[key]
		if fetch.Query.Spec {
			o.Record = key
		}
		result = append(result, o)
	}
	if fetch.Query.Spec {
		h.logf("load %v", fetch.Query.Keys)
	}
	respond := func() { h.dispatcher.HandleFetch(fetch, result, nil) }
	if h.hanging == "loads" && fetch.Query.Spec {
		h.heldBack = append(h.heldBack, respond)
		return
	}
	h.responses = append(h.responses, respond)
}
