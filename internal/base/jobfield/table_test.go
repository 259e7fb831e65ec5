package jobfield

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestFieldsAreComplete(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range table {
		for _, f := range s.Fields {
			for problem, found := range map[string]bool{
				"has two rows":           seen[f.Name],
				"lacks Of":               f.Of == 0,
				"lacks Label":            f.Label == "",
				"lacks Default":          f.Default == "",
				"lacks Needs":            f.Needs == "",
				"lacks RunWith":          f.RunWith == 0,
				"lacks a JSON Example":   !json.Valid([]byte(f.Example)),
				"lacks a whole sentence": !strings.HasSuffix(f.Help, "."),
				"lacks a {word} in Help": f.Example != "true" && !placeholder.MatchString(f.Help),
				"has the wrong Default":  len(f.Choices) > 0 && f.Default != "`"+f.Choices[0].Value+"`",
			} {
				if found {
					t.Errorf("%s %s", f.Name, problem)
				}
			}
			seen[f.Name] = true
		}
	}
}

func TestTexts(t *testing.T) {
	f := Field{
		Help: "The [{policy}](a.md) for `misfire.mode`.", Default: "`x`", Details: "More.", FlagDetails: "See `belfry why`.",
		Choices: []Choice{{"x", "one"}, {"queue", "two"}},
	}
	for _, c := range [][2]string{
		{f.Reference(), "The [policy](a.md) for `misfire.mode`. Use `x` (one) or `queue` (two). More."},
		{f.Description(), "The policy for `misfire.mode`. Use `x` (one) or `queue` (two). More. Default: `x`."},
		{f.Hint(), `The policy for "If missed".`},
		{f.Usage(), "the `POLICY`" + ` for --misfire. Use "x" (one) or "queue" (two). See "belfry why". Default: "x"`},
	} {
		if c[0] != c[1] {
			t.Errorf("got  %s\nwant %s", c[0], c[1])
		}
	}
}
