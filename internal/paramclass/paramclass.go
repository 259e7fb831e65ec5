// Package paramclass classifies a job parameter by the characters that its values can have. It decides
// from the declaration alone and allows only listed characters, so the result holds for every value.
package paramclass

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"github.com/belfry-io/belfry/core"
)

// A Class describes the values of a parameter. Each class includes the previous ones, and the empty value.
type Class int

// A plain character is a letter, a digit or one of the characters in plainPunctuation.
const (
	None  Class = iota // no parameter
	Fixed              // a number, a date, a boolean, or a choice of plain characters
	Word               // any text of plain characters, which can still name a program, a host or a variable
	Words              // like Word, but with spaces, after which no option can start
	Text               // anything else
)

const plainPunctuation = "_-.,:/@+"

// ExamplePattern restricts a text parameter, and suits most names and IDs.
const ExamplePattern = "[A-Za-z0-9][A-Za-z0-9_.@-]*"

// Restricted reports whether the values have neither white space nor shell syntax.
func (c Class) Restricted() bool { return c <= Word }

// Of returns the class of a parameter. Its default needs no check, because it must be a valid value.
func Of(p *core.Param) Class {
	switch p.Type {
	case core.ParamInteger, core.ParamBoolean, core.ParamDate:
		return Fixed
	case core.ParamChoice:
		return ofChoices(p.Choices)
	}
	return ofPattern(p.Pattern)
}

func isPlain(r rune) bool {
	return unicode.In(r, unicode.Letter, unicode.Mark, unicode.Digit) || strings.ContainsRune(plainPunctuation, r)
}

func ofChoices(choices []string) Class {
	all := strings.Join(choices, "")
	switch {
	case strings.ContainsFunc(all, func(r rune) bool { return r != ' ' && !isPlain(r) }):
		return Text
	case strings.Contains(all, " "):
		return Words
	}
	return Fixed
}

// ofPattern inspects the compiled pattern, in which one instruction consumes each character of a match.
func ofPattern(pattern string) Class {
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if pattern == "" || err != nil {
		return Text
	}
	prog, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return Text
	}

	var afterSpace []uint32
	var checked [][]rune // a repetition has many copies of one set, which can be large
	for i := range prog.Inst {
		inst := &prog.Inst[i]
		if len(inst.Rune) == 0 {
			continue
		}
		if inst.MatchRune(' ') {
			afterSpace = append(afterSpace, inst.Out)
		}
		if slices.ContainsFunc(checked, func(set []rune) bool { return slices.Equal(set, inst.Rune) }) {
			continue
		}
		if !plainOrSpace(inst.Rune) {
			return Text
		}
		checked = append(checked, inst.Rune)
	}
	switch {
	case len(afterSpace) == 0:
		return Word
	case consumesNext(prog, afterSpace, '-'):
		return Text
	}
	return Words
}

// plainOrSpace checks the characters of an instruction, which has either one character or pairs that
// delimit ranges. A single character may ignore case, but the other cases of a plain one are plain.
func plainOrSpace(set []rune) bool {
	for bounds := range slices.Chunk(set, 2) {
		for r := bounds[0]; r <= bounds[len(bounds)-1]; r++ {
			if r != ' ' && !isPlain(r) {
				return false
			}
		}
	}
	return true
}

// consumesNext reports whether r can be the next character at one of the pending instructions.
func consumesNext(prog *syntax.Prog, pending []uint32, r rune) bool {
	seen := make([]bool, len(prog.Inst))
	for i := 0; i < len(pending); i++ {
		inst := &prog.Inst[pending[i]]
		switch {
		case seen[pending[i]]:
		case len(inst.Rune) > 0:
			if inst.MatchRune(r) {
				return true
			}
		case inst.Op == syntax.InstAlt || inst.Op == syntax.InstAltMatch:
			pending = append(pending, inst.Out, inst.Arg)
		default:
			pending = append(pending, inst.Out)
		}
		seen[pending[i]] = true
	}
	return false
}
