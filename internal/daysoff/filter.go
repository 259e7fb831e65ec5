package daysoff

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const maxFilters = 100

// filterTerms returns the non-blank terms in lower case.
func filterTerms(terms []string) []string {
	var clean []string
	for _, term := range terms {
		if term = strings.TrimSpace(term); term != "" {
			clean = append(clean, strings.ToLower(term))
		}
	}
	return clean
}

// selected reports whether an event or a row passes the filter and is not marked as a working day.
func (b *builder) selected(name, details string) bool {
	included, excluded := b.matches(b.include, name, details), b.matches(b.exclude, name, details)
	if excluded || !included && len(b.include) > 0 {
		b.file.Filtered++
		return false
	}
	if mark := workingMark(name, details); mark != "" && !b.matches(b.include, name, mark) {
		b.warn("these observances and working days are left out (to exclude their dates, name them in the include filter)", cmp.Or(name, mark))
		return false
	}
	return true
}

//nolint:gosmopolitan // Chinese holiday feeds use these words
var (
	workingLabel = regexp.MustCompile(`(?i)^(observance|gedenktag|not? (a )?(public |bank )?holiday|(work|working|business) ?day|kein feiertag|arbeitstag|werktag|工作日)$`)
	workingName  = regexp.MustCompile(`补班|補班|補行上班|[(（]班[)）]`)
)

// workingMark returns the name, cell or line that marks an entry as a working day, or "".
func workingMark(name, details string) string {
	const longestLabel = 32
	for text := range strings.Lines(name + "\n" + details) {
		if text = strings.TrimSpace(text); len(text) <= longestLabel && workingLabel.MatchString(text) {
			return text
		}
	}
	return workingName.FindString(name)
}

func (b *builder) matches(terms []string, name, details string) bool {
	if len(terms) == 0 {
		return false
	}
	name, details = strings.ToLower(name), strings.ToLower(details)
	found := false
	for _, term := range terms {
		text, nameOnly := strings.CutPrefix(term, "name:")
		if strings.Contains(name, text) || !nameOnly && strings.Contains(details, text) {
			b.matched[term], found = true, true
		}
	}
	return found
}

func (b *builder) warnOfUnusedTerms() {
	for _, term := range slices.Concat(b.include, b.exclude) {
		if !b.matched[term] {
			b.warn("these filters match nothing", term)
		}
	}
}

// warnOfWorkingDay reports an entry whose text only mentions an observance or a working day.
func (b *builder) warnOfWorkingDay(name, details string) {
	if workingMark(name, details) != "" { // the include filter has asked for it
		return
	}
	const text = "these entries are treated as excluded dates but look like %s (to skip them, set the exclude filter to %q)"
	for _, mark := range []string{"observance", "gedenktag"} {
		if strings.Contains(strings.ToLower(name+"\n"+details), mark) {
			b.warn(fmt.Sprintf(text, "observances", mark), name)
		}
	}
	for _, mark := range []string{"班", "working day", "workday"} { //nolint:gosmopolitan // Chinese holiday feeds use this character
		if lower := strings.ToLower(name); strings.Contains(lower, mark) && !strings.Contains(lower, "non-") {
			b.warn(fmt.Sprintf(text, "working days", "name:"+mark), name)
		}
	}
}
