package importer

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	robfig "github.com/robfig/cron/v3"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// A generator produces schedules from a fixed seed.
type generator struct{ *rand.Rand }

func (g generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

// list returns one to three items, each built from a random template in forms. In a template, <a
// and <b become ascending values, <s becomes a step that fits after <a, and <l becomes a step that
// may be longer than the field.
func (g generator) list(low, high int, forms ...string) string {
	items := make([]string, max(1, g.IntN(4)))
	for i := range items {
		a := low + g.IntN(high-low)
		items[i] = strings.NewReplacer("<a", strconv.Itoa(a), "<b", strconv.Itoa(a+1+g.IntN(high-a)),
			"<s", strconv.Itoa(1+g.IntN(high-a)), "<l", strconv.Itoa(1+g.IntN(2*high))).Replace(g.pick(forms...))
	}
	return strings.Join(items, ",")
}

func (g generator) kubernetes() string {
	if g.IntN(50) == 0 {
		return g.pick("@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly")
	}
	field := func(low, high int, names ...string) string {
		return g.list(low, high, append(names, "*", "?", "*/1", "*/<s", "?/<l", "<a", "0<b", "<b,", "<a-<b", "<a/<l", "<a-<b/<l")...)
	}
	return strings.Join([]string{field(0, 59), field(0, 23), field(1, 31), field(1, 12, "Jan", "mar-OCT/2"), field(0, 6, "sun", "MON-fri")}, " ")
}

func TestCronJobAgainstRobfig(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(1, 2))}
	for range 1000 {
		expr := g.pick("TZ=UTC ", "CRON_TZ=Asia/Seoul ") + g.kubernetes()
		reference, err := robfig.ParseStandard(expr)
		if err != nil {
			t.Fatalf("%q: %v", expr, err)
		}
		result, err := CronJob(strings.NewReader(cronJobWith(expr, "")), Options{})
		if err != nil {
			t.Fatalf("%q: %v", expr, err)
		}
		e := &result.Entries[0]
		for range 20 {
			after := time.Unix(1_800_000_000+g.Int64N(100_000_000), 0)
			if got, want := e.Job.Schedule.Next(after), reference.Next(after); !got.Equal(want) {
				t.Fatalf("%q became %q (%s): after %v it fires at %v, want %v", expr, e.Job.Schedule, e.Lost, after, got, want)
			}
		}
	}
}

// onCalendar returns a calendar time that has an equivalent in belfry.
func (g generator) onCalendar() string {
	field := func(low, high int) string {
		return g.pick("*", g.list(low, high, "<a", "0<b"), g.list(low, high, "<b", "<a..<b", "<a/<s", "<a..<b/<s"))
	}
	weekday := g.list(0, 1, "Mon", "tuesday", "Wed..Fri", "Sat-Sun", "SUN")
	month := g.pick("*-", "") + field(1, 12)
	day := g.pick("", weekday, month+"-"+field(1, 31), month+"~"+g.list(1, 20, "<a", "<a..<b", "<a..<b/<s", "9/2", "<b/1"),
		weekday+" "+month+g.pick("~1..7", "~7/1", "-1/2", "-"+g.list(0, 1, "1..7", "8..21", "22..28", "22..31")))
	at := g.pick("04:30", field(0, 23)+":"+field(0, 59), field(0, 23)+":"+field(0, 59)+":"+field(0, 59))
	text := day + " " + at
	switch g.IntN(15) {
	case 0:
		text = g.pick("minutely", "hourly", "daily", "weekly", "monthly", "quarterly", "semiannually", "yearly")
	case 1:
		text = fmt.Sprintf("%s-%d-%d%s", g.pick("2040", "41"), 1+g.IntN(12), 1+g.IntN(28), g.pick("", " 4:5", " 23:59:07"))
	}
	return strings.TrimSpace(text) + g.pick("", " UTC", " Asia/Seoul")
}

func TestHeavy_CalendarAgainstSystemd(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(3, 4))}
	for range 10 {
		base := time.Unix(1_800_000_000+g.Int64N(100_000_000), 0)
		texts := make([]string, 50)
		for i := range texts {
			texts[i] = g.onCalendar()
		}
		for i, answer := range analyzeCalendars(t, base, texts) {
			compareCalendar(t, texts[i], base, answer)
		}
	}
}

const iterations = 8

func compareCalendar(t *testing.T, text string, base time.Time, answer string) {
	t.Helper()
	var got, want []string
	for _, m := range regexp.MustCompile(`(?:Next elapse|#\d+): \w+ (\S+ \S+) UTC`).FindAllStringSubmatch(answer, -1) {
		want = append(want, m[1])
	}
	s, lost, err := calendar(text, Options{Zone: "UTC"})
	for at := s.Next(base); !at.IsZero() && len(got) < iterations; at = s.Next(at) {
		got = append(got, at.UTC().Format(time.DateTime))
	}
	if err != nil || lost != "" || !slices.Equal(got, want) {
		t.Errorf("%q became %q (%s, %v)\n got %v\nwant %v", text, s, lost, err, got, want)
	}
}

// analyzeCalendars returns the output of systemd-analyze for each text.
func analyzeCalendars(t *testing.T, base time.Time, texts []string) []string {
	t.Helper()
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		proctest.Missing(t, "systemd", "systemd-analyze is not on the PATH; ./setup.sh --ci installs it")
	}
	args := []string{"calendar", fmt.Sprint("--iterations=", iterations), fmt.Sprint("--base-time=@", base.Unix())}
	cmd := exec.CommandContext(t.Context(), "systemd-analyze", append(args, texts...)...)
	var stderr strings.Builder
	cmd.Env, cmd.Stderr = []string{"TZ=UTC", "LC_ALL=C"}, &stderr
	out, err := cmd.Output()
	answers := strings.Split(string(out), "Normalized form:")[1:]
	if err != nil || len(answers) != len(texts) {
		t.Fatalf("systemd-analyze answered %d of %d: %v\n%s", len(answers), len(texts), err, &stderr)
	}
	return answers
}
