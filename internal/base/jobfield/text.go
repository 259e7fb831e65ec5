package jobfield

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	link        = regexp.MustCompile(`\[([^][]+)\]\([^)]+\)`)
	code        = regexp.MustCompile("`[^`]+`")
	placeholder = regexp.MustCompile(`\{([\w=]+)\}`)
)

// Reference returns the description for the reference page, which has its own column for the default.
func (f *Field) Reference() string {
	return placeholder.ReplaceAllString(sentences(f.Help, f.choices("`"), f.Details), "$1")
}

// Description returns the description for the OpenAPI document.
func (f *Field) Description() string {
	return link.ReplaceAllString(sentences(f.Reference(), f.defaultSentence()), "$1")
}

// Hint returns the text below the field's input in the form, which shows the choices itself.
func (f *Field) Hint() string {
	text := f.Help
	if len(f.Choices) == 0 {
		text = sentences(text, f.defaultSentence())
	}
	text = plain(text, func(other *Field) string { return strconv.Quote(other.Label) })
	return placeholder.ReplaceAllString(text, "$1")
}

// Usage returns the help of the field's flag, in which backquotes mark the name of the value.
func (f *Field) Usage() string {
	text := sentences(f.Help, f.choices(`"`), f.FlagDetails, f.defaultSentence())
	text = plain(text, func(other *Field) string { return "--" + FlagName(other.Name) })
	text = placeholder.ReplaceAllStringFunc(text, func(word string) string {
		return "`" + strings.ToUpper(strings.Trim(word, "{}")) + "`"
	})
	return strings.ToLower(text[:1]) + strings.TrimSuffix(text[1:], ".")
}

// These values of [Field.Default] appear only in the reference.
const (
	required = "required"
	none     = "none"
	off      = "`false`"
)

func (f *Field) defaultSentence() string {
	if f.Default == required || f.Default == none || f.Default == off {
		return ""
	}
	return "Default: " + f.Default + "."
}

func (f *Field) choices(quote string) string {
	if len(f.Choices) == 0 {
		return ""
	}
	var list []string
	for _, c := range f.Choices {
		list = append(list, quote+c.Value+quote+" ("+c.Meaning+")")
	}
	last := len(list) - 1
	return "Use " + strings.Join(list[:last], ", ") + " or " + list[last] + "."
}

func sentences(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), " ")
}

// plain converts Markdown to plain text, and uses refer for the names of fields.
func plain(text string, refer func(*Field) string) string {
	return code.ReplaceAllStringFunc(link.ReplaceAllString(text, "$1"), func(span string) string {
		span = strings.Trim(span, "`")
		if other := Find(span); other != nil {
			return refer(other)
		}
		if strings.Contains(span, `"`) {
			return span
		}
		return `"` + span + `"`
	})
}
