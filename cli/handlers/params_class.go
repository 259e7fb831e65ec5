package handlers

import (
	"cmp"
	"regexp/syntax"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/jobfield"
)

// A valueClass describes what a user can write into a parameter of an exec job.
type valueClass int

const (
	fixed        valueClass = iota // a number, a date, a boolean, or a value from the job's definition
	restricted                     // text without white space or shell syntax, which can still name a program
	unrestricted                   // anything else
)

// A classifier returns the class of a parameter that has the given value.
type classifier func(p *core.Param, value string) valueClass

// classOfDeclaration returns the widest class of any value that the parameter accepts.
func classOfDeclaration(p *core.Param, _ string) valueClass {
	switch {
	case p.Type == jobtype.ParamChoice && slices.ContainsFunc(p.Choices, func(choice string) bool { return !jobfield.IsRestricted(choice) }):
		return unrestricted
	case !isText(p):
		return fixed
	case p.Pattern == "" || isRestrictedPattern(p.Pattern):
		return restricted
	}
	return unrestricted
}

// classOfValue returns the class of the value of one run. A job that was stored without [Check]
// therefore still runs with its defaults, and with any other harmless value.
func classOfValue(p *core.Param, value string) valueClass {
	switch {
	case !isText(p) || value == p.Default:
		return fixed
	case jobfield.IsRestricted(value):
		return restricted
	}
	return unrestricted
}

func isText(p *core.Param) bool { return cmp.Or(p.Type, jobtype.ParamText) == jobtype.ParamText }

// isRestrictedPattern reports whether every match of a pattern is restricted. It inspects the
// compiled pattern, in which one instruction consumes each character of a match.
func isRestrictedPattern(pattern string) bool {
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return false
	}
	prog, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return false
	}
	var checked [][]rune // a repetition has many copies of one set, which can be large
	for i := range prog.Inst {
		set := prog.Inst[i].Rune
		if slices.ContainsFunc(checked, func(other []rune) bool { return slices.Equal(other, set) }) {
			continue
		}
		if !isRestrictedSet(set) {
			return false
		}
		checked = append(checked, set)
	}
	return true
}

// isRestrictedSet checks the characters of an instruction, which has either one character or pairs that
// delimit ranges. A single character may ignore case, but its other cases are then restricted too.
func isRestrictedSet(set []rune) bool {
	for bounds := range slices.Chunk(set, 2) {
		for r := bounds[0]; r <= bounds[len(bounds)-1]; r++ {
			if !jobfield.IsRestrictedRune(r) {
				return false
			}
		}
	}
	return true
}
