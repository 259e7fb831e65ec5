package handlers

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"unicode"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/jobfield"
)

func TestClassOfAType(t *testing.T) {
	t.Parallel()
	choice := func(choices ...string) core.Param { return core.Param{Type: jobtype.ParamChoice, Choices: choices} }
	for _, c := range []struct {
		param core.Param
		want  valueClass
	}{
		{core.Param{}, restricted},
		{core.Param{Type: jobtype.ParamText, Default: "a b"}, restricted},
		{core.Param{Type: jobtype.ParamInteger, Pattern: ".*"}, fixed},
		{core.Param{Type: jobtype.ParamBoolean}, fixed},
		{core.Param{Type: jobtype.ParamDate}, fixed},
		{choice("eu", "--all", "Zürich"), fixed},
		{choice("eu", "New York"), unrestricted},
		{choice("eu", "R&D"), unrestricted},
		{choice("a\u00a0b"), unrestricted},
	} {
		if got := classOfDeclaration(&c.param, ""); got != c.want {
			t.Errorf("%+v: got %d, want %d", c.param, got, c.want)
		}
	}
}

func TestClassOfAPattern(t *testing.T) {
	t.Parallel()
	for want, patterns := range map[valueClass][]string{
		restricted: {`C-[0-9]+`, `^\w+$`, `(?i)[a-z]{1,8}`, `(?i)ks`, `\d+(,\d+)*`, `eu|us|`, `[\pL\d]{1,1000}`, `[[:alnum:]./:@+]+`, `\Qa.b\E`},
		unrestricted: {
			`(`, `.+`, `(?s)a.`, `\S+`, `[^ ;]+`, `[A-z]+`, `[+-z]`, `[[:graph:]]`, `\w+|.`, `a\s`, `a\*`, `a\?`, `a\[0\]`, `~a`, `a=b`, `a%`, `a#`,
			`a\\`, `\{a,b\}`, `\x60`, `\x{a0}`, `\pP`, `[0-9 ]+`, `C-\d+( C-\d+)*`,
		},
	} {
		for _, pattern := range patterns {
			if got := classOfDeclaration(&core.Param{Pattern: pattern}, ""); got != want {
				t.Errorf("%s: got %d, want %d", pattern, got, want)
			}
		}
	}
}

func TestOtherCasesOfARestrictedCharacterAreRestricted(t *testing.T) {
	t.Parallel()
	for r := range unicode.MaxRune {
		if other := unicode.SimpleFold(r); other != r && jobfield.IsRestrictedRune(r) && !jobfield.IsRestrictedRune(other) {
			t.Errorf("%U folds to %U", r, other)
		}
	}
}

// TestClassHoldsForEveryMatch compares the classes of random patterns with the values that they match.
func TestClassHoldsForEveryMatch(t *testing.T) {
	t.Parallel()
	pieces := []string{"a", "-", " ", ";", ".", "*", "?", "|", "(a|-)", "( |a)", "[a ]", "[^a]", "[ -a]", `\w`, `\W`, "{2}", "(?i)", "^"}
	values := []string{""}
	for i := 0; len(values[i]) < 3; i++ {
		for _, char := range "a- ;*" {
			values = append(values, values[i]+string(char))
		}
	}
	r := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		var pattern strings.Builder
		for range 1 + r.IntN(4) {
			pattern.WriteString(pieces[r.IntN(len(pieces))])
		}
		if !isRestrictedPattern(pattern.String()) {
			continue
		}
		whole := regexp.MustCompile("^(?:" + pattern.String() + ")$")
		for _, value := range values {
			if strings.ContainsAny(value, ";* ") && whole.MatchString(value) {
				t.Errorf("%q counts as restricted, but matches %q", pattern.String(), value)
			}
		}
	}
}
