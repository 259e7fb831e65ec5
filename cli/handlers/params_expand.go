package handlers

import (
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/belfry-io/belfry/internal/paramclass"
)

// This file turns the calls of a script into commands, as far as their expansions are known.

// followDefinition records the variables and functions that may stand for a program.
func (c *scriptCheck) followDefinition(node syntax.Node) {
	switch node := node.(type) {
	case *syntax.Assign:
		if node.Name != nil && node.Value != nil {
			c.constants[node.Name.Value] = c.wordOf(node.Value.Parts)
		}
	case *syntax.FuncDecl:
		for _, class := range []paramclass.Class{paramclass.Text, paramclass.Word} {
			if node.Name != nil && c.readerIn(node.Body, class) != nil {
				c.readers[node.Name.Value] = class
			}
		}
	}
}

// wordsOf returns the words of a call, with the text of the variables that the script has assigned.
func (c *scriptCheck) wordsOf(call *syntax.CallExpr) (command []word) {
	for _, arg := range call.Args {
		whole := c.wordOf(arg.Parts)
		whole.taint = c.taintOf(arg)
		if whole.hasValue() {
			whole.variable = c.variableIn(arg)
		}
		_, unquoted := arg.Parts[0].(*syntax.ParamExp)
		if !unquoted || whole.hasValue() || whole.unknown {
			command = append(command, whole)
			continue
		}
		for field := range strings.FieldsSeq(whole.text) {
			command = append(command, word{text: field, source: field, script: c})
		}
	}
	return command
}

// maxConstant is the length up to which wordOf expands variables, because each assignment can
// double the length.
const maxConstant = 256

// wordOf returns a word without its quotes, and with the known results of its expansions.
func (c *scriptCheck) wordOf(parts []syntax.WordPart) word {
	var text, source strings.Builder
	expands := false
	for _, part := range parts {
		var piece word
		switch part := part.(type) {
		case *syntax.Lit:
			piece = fixedWord(part.Value)
		case *syntax.SglQuoted:
			piece = fixedWord(part.Value)
		case *syntax.DblQuoted:
			piece = c.wordOf(part.Parts)
		default:
			piece = c.expansionOf(part, maxConstant-text.Len())
		}
		text.WriteString(piece.text)
		source.WriteString(piece.source)
		expands = expands || piece.unknown
	}
	return word{text: text.String(), source: source.String(), unknown: expands && text.Len() == 0, script: c}
}

// expansionOf returns the result of an expansion, whose text has at most limit bytes. The result is
// marked as unknown even if it has a text, because another branch may have assigned the variable.
func (c *scriptCheck) expansionOf(part syntax.WordPart, limit int) word {
	result := word{source: "${unknown}", unknown: true}
	if e, ok := part.(*syntax.ParamExp); ok {
		if value := c.constantOf(e); value != "" && len(value) <= limit {
			result.text, result.source = value, value
		}
	}
	if c.taintOf(part).may != paramclass.None {
		result.source = valueMark
	}
	return result
}

// constantOf returns the result of an expansion, which is the variable's latest assignment or its default.
// It returns "" if the result is unknown.
func (c *scriptCheck) constantOf(e *syntax.ParamExp) string {
	if e.Param == nil || usesAlternative(e) {
		return ""
	}
	value := c.constants[e.Param.Value]
	switch {
	case changesValue(e) && !value.isKnownProgram(): // ${DB##*/} probably still names the program
		return ""
	case value.text == "" && e.Exp != nil && e.Exp.Op == syntax.DefaultUnsetOrNull && e.Exp.Word != nil:
		return c.wordOf(e.Exp.Word.Parts).text
	}
	return value.text
}

// changesValue reports whether the expansion of a variable that is not empty can differ from its value.
func changesValue(e *syntax.ParamExp) bool {
	onlyIfEmpty := []syntax.ParExpOperator{
		syntax.DefaultUnset, syntax.DefaultUnsetOrNull, syntax.AssignUnset, syntax.AssignUnsetOrNull, syntax.ErrorUnset, syntax.ErrorUnsetOrNull,
	}
	return e.Excl || e.Length || e.Index != nil || e.Slice != nil || e.Repl != nil || e.Exp != nil && !slices.Contains(onlyIfEmpty, e.Exp.Op)
}
