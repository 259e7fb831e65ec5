package daysoff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/internal/base/timetext"
)

// A warning reports one kind of input that was skipped or interpreted, with the first examples.
type warning struct {
	text     string
	examples []string
}

func (b *builder) warn(text, example string) {
	i := slices.IndexFunc(b.warnings, func(w warning) bool { return w.text == text })
	if i < 0 {
		i, b.warnings = len(b.warnings), append(b.warnings, warning{text: text})
	}
	if w := &b.warnings[i]; len(w.examples) <= maxExamples && !slices.Contains(w.examples, example) {
		w.examples = append(w.examples, example)
	}
}

const maxExamples = 10

func (w warning) String() string {
	var quoted []string
	for _, example := range w.examples {
		quoted = append(quoted, fmt.Sprintf("%q", timetext.Clip(example)))
	}
	if len(quoted) > maxExamples {
		quoted[maxExamples] = "and more"
	}
	return w.text + ": " + strings.Join(quoted, ", ")
}
