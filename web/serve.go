package web

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"net/http"
	"regexp"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
)

// A located response chooses its own status code and may set a Location header.
type located interface {
	location() (status int, location string)
}

// A tagged response has an ETag.
type tagged interface{ tag() string }

func (a *api) serve(w http.ResponseWriter, r *http.Request, to *route) {
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	if u := userOf(r.Context()); !to.public {
		if err := u.authorize(to.operation.Role()); err != nil {
			writeError(w, err)
			return
		}
	}
	if to.method != http.MethodGet {
		a.change(w, r, to)
		return
	}
	if to.path == pathDownload {
		a.download(w, r, to)
		return
	}
	h.Set("Vary", "Accept")
	if to.path == "/events" || wantsStream(r) {
		a.follow(w, r, to)
		return
	}
	q, cancel := a.request(w, r)
	defer cancel()
	resp := a.read(q, to)
	if resp.err != nil {
		writeError(w, resp.err)
		return
	}
	full := maps.Clone(resp.members)
	if to.out != nil { // the OpenAPI document must not get extra members
		a.addNow(q, full)
	}
	if resp.tag != "" {
		h.Set("ETag", resp.tag)
	}
	write(w, http.StatusOK, full)
}

func (a *api) request(w http.ResponseWriter, r *http.Request) (*request, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	return &request{Request: r.WithContext(ctx), w: w, api: a, user: userOf(ctx), query: r.URL.Query()}, cancel
}

// change serves a request that modifies state, and logs who made it.
func (a *api) change(w http.ResponseWriter, r *http.Request, to *route) {
	q, cancel := a.request(w, r)
	defer cancel()
	q.Request = q.WithContext(core.WithActor(q.Context(), q.actor()))
	q.restoreETag()
	if err := q.checkPlacement(to); err != nil {
		writeError(w, err)
		return
	}
	resp, err := to.handle(q)
	if !to.public && !q.dry {
		if !q.aboutTask(to) { // the snapshot holds no tasks
			a.snapshots.invalidate(cmp.Or(q.id(), q.trigger().Job))
		}
		a.audit(q, to, err)
	}
	if err != nil {
		writeError(w, err)
		return
	}
	if t, ok := resp.(tagged); ok {
		w.Header().Set("ETag", t.tag())
	}
	status := http.StatusOK
	if resp == nil {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	if p, ok := resp.(located); ok {
		var location string
		if status, location = p.location(); location != "" {
			w.Header().Set("Location", location)
		}
	}
	write(w, status, resp)
}

// proxiedETag matches an ETag that a compressing proxy may have weakened or given a suffix.
var proxiedETag = regexp.MustCompile(`^(?:W/)?"([^"]+?)(?:-(?:gzip|br|zstd))?"$`)

// restoreETag undoes a proxy's changes to the ETag in If-Match. The API's ETags identify a
// definition and not the bytes of a response, so compression does not affect them.
func (q *request) restoreETag() {
	if m := proxiedETag.FindStringSubmatch(q.Header.Get("If-Match")); m != nil {
		q.Header = q.Header.Clone() // a handler must not modify the original request
		q.Header.Set("If-Match", `"`+m[1]+`"`)
	}
}

func (a *api) audit(q *request, to *route, err error) {
	attrs := []slog.Attr{
		slog.String("did", to.method+" "+to.path), slog.String("job", q.id()+q.PathValue("run")+q.task), slog.String("user", q.user.name),
		slog.String("from", q.RemoteAddr),
	}
	if name := q.name(); name != "" {
		if attrs[1] = slog.String("name", name); to.path == pathCal {
			attrs[1].Key = "calendar"
		}
	}
	if err != nil {
		attrs = append(attrs, slog.Any("error", err))
	}
	a.opts.Logger.LogAttrs(q.Context(), slog.LevelInfo, "change requested through the HTTP API", attrs...)
}

// addNow adds the store's current time, which clients use as their clock. It also adds read_only if
// the user has no write access.
func (a *api) addNow(q *request, to map[string]json.RawMessage) {
	var now time.Time
	var err error
	if q.seen != nil {
		now = q.seen.clock()
	} else {
		now, err = a.s.Now(q.Context())
	}
	if err == nil {
		to["now"], _ = json.Marshal(now.UTC()) //nolint:errchkjson // the current time always encodes
	}
	if !q.user.access.Allows(admintype.RoleOperator) {
		to["read_only"] = json.RawMessage("true")
	}
}

// members encodes a value as a JSON object and returns its top-level members.
func members(resp any) (map[string]json.RawMessage, error) {
	data, err := json.Marshal(resp)
	if err != nil {
		return nil, err
	}
	all := map[string]json.RawMessage{}
	err = json.Unmarshal(data, &all)
	return all, err
}

func write(w http.ResponseWriter, status int, resp any) {
	data, err := json.Marshal(resp)
	if err != nil {
		writeError(w, err)
		return
	}
	if w.Header().Get("Content-Type") == "" {
		w.Header().Set("Content-Type", "application/json")
	}
	w.WriteHeader(status)
	_, _ = w.Write(append(data, '\n')) // the client may have disconnected
}

// pollInterval is how often a stream rereads its resource.
const pollInterval = time.Second
