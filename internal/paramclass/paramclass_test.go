package paramclass

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"unicode"

	"github.com/belfry-io/belfry/core"
)

func TestClassOfAType(t *testing.T) {
	t.Parallel()
	choice := func(choices ...string) core.Param { return core.Param{Type: core.ParamChoice, Choices: choices} }
	for _, c := range []struct {
		param core.Param
		want  Class
	}{
		{core.Param{}, Text},
		{core.Param{Type: core.ParamText, Default: "a"}, Text},
		{core.Param{Type: core.ParamInteger, Pattern: ".*"}, Fixed},
		{core.Param{Type: core.ParamBoolean}, Fixed},
		{core.Param{Type: core.ParamDate}, Fixed},
		{choice("eu", "--all", "Zürich"), Fixed},
		{choice("eu", "New York"), Words},
		{choice("eu", "R&D"), Text},
		{choice("eu", "*"), Text},
		{choice("a\u00a0b"), Text},
	} {
		if got := Of(&c.param); got != c.want {
			t.Errorf("%+v: got %d, want %d", c.param, got, c.want)
		}
	}
}

func TestClassOfAPattern(t *testing.T) {
	t.Parallel()
	for want, patterns := range map[Class][]string{
		Word: {
			ExamplePattern, `C-[0-9]+`, `^\w+$`, `(?i)[a-z]{1,8}`, `(?i)ks`, `\d+(,\d+)*`, `eu|us|`, `[\pL\d]{1,1000}`, `[[:alnum:]./:@+]+`, `\Qa.b\E`,
		},
		Words: {`[0-9 ]+`, `C-\d+( C-\d+)*`, `[A-Z][a-z]+ [A-Z][a-z-]+`},
		Text: {
			``, `(`, `.+`, `(?s)a.`, `\S+`, `[^ ;]+`, `[A-z]+`, `[+-z]`, `[[:graph:]]`, `\w+|.`, `a\s`, `a\*`, `a\?`, `a\[0\]`, `~a`, `a=b`, `a%`, `a#`,
			`a\\`, `\{a,b\}`, `\x60`, `\x{a0}`, `\pP`, `[a-z -]+`, `a (b)?-c`, `(a| )*\b-`,
		},
	} {
		for _, pattern := range patterns {
			if got := Of(&core.Param{Pattern: pattern}); got != want {
				t.Errorf("%s: got %d, want %d", pattern, got, want)
			}
		}
	}
}

func TestOtherCasesOfAPlainCharacterArePlain(t *testing.T) {
	t.Parallel()
	for r := range unicode.MaxRune {
		if other := unicode.SimpleFold(r); other != r && isPlain(r) && !isPlain(other) {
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
		class := Of(&core.Param{Pattern: pattern.String()})
		if class == Text {
			continue
		}
		whole := regexp.MustCompile("^(?:" + pattern.String() + ")$")
		for _, value := range values {
			excluded := strings.ContainsAny(value, ";*") || strings.Contains(value, " -") || class.Restricted() && strings.Contains(value, " ")
			if excluded && whole.MatchString(value) {
				t.Errorf("%q has the class %d, but matches %q", pattern.String(), class, value)
			}
		}
	}
}
