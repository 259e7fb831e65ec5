package handlers

import (
	"fmt"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// A scriptCheck follows the values of parameters through a shell script that is part of a payload. It
// finds mistakes, but is no sandbox, because the job's author can run any command anyway.
type scriptCheck struct {
	derived map[string]bool // the variables that may hold a value
}

// maxCheckedScript bounds the work of a check, which grows faster than the script.
const maxCheckedScript = 8 << 10

// checkScript returns an error if the script would run a value, or split it into several arguments.
func checkScript(script string) error {
	if len(script) > maxCheckedScript {
		return payloadError("argv", fmt.Sprintf("the script of a job with parameters has %d bytes", len(script)), fmt.Sprintf("use at most %d, or run it from a file", maxCheckedScript))
	}
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		return payloadError("argv", "the script cannot be checked for its use of parameters: "+err.Error(), "correct it, or run it from a file")
	}

	// In a loop or a function, a use can precede the assignment.
	c := scriptCheck{derived: map[string]bool{}}
	for known := -1; known < len(c.derived); {
		known = len(c.derived)
		for node := range syntax.Preorder(file) {
			c.followAssignment(node)
		}
	}
	for node := range syntax.Preorder(file) {
		if err := c.check(node); err != nil {
			return err
		}
	}
	return nil
}

func (c *scriptCheck) followAssignment(node syntax.Node) {
	var name *syntax.Lit
	switch node := node.(type) {
	case *syntax.Assign:
		name = node.Name
	case *syntax.WordIter:
		name = node.Name
	}
	if name != nil && c.expandsValue(node) {
		c.derived[name.Value] = true
	}
}

func (c *scriptCheck) holdsValue(variable string) bool {
	positional := variable != "" && strings.Trim(variable, "0123456789@*") == ""
	return positional || c.derived[variable] || strings.HasPrefix(variable, paramVariable)
}

func (c *scriptCheck) expandsValue(root syntax.Node) bool {
	for node := range syntax.Preorder(root) {
		if expansion, ok := node.(*syntax.ParamExp); ok && expansion.Param != nil && c.holdsValue(expansion.Param.Value) {
			return true
		}
	}
	return false
}

func (c *scriptCheck) check(node syntax.Node) error {
	switch node := node.(type) {
	case *syntax.CallExpr:
		return c.checkCall(node)
	case *syntax.Assign:
		if node.Name != nil && loadsCode(node.Name.Value) && node.Name.Value == strings.ToUpper(node.Name.Value) && c.expandsValue(node) {
			return scriptError(node, "assigns a parameter to "+node.Name.Value+", which can load code", "use a variable with a lowercase name")
		}
	case *syntax.ArithmExp, *syntax.ArithmCmd, *syntax.LetClause: // bash runs the commands in an array index
		if c.expandsValue(node) || c.namesValue(node) {
			return scriptError(node, "evaluates a parameter as arithmetic, which can run commands", "use expr")
		}
	}
	return nil
}

// namesValue reports whether arithmetic uses a value's variable without "$".
func (c *scriptCheck) namesValue(root syntax.Node) bool {
	for node := range syntax.Preorder(root) {
		if name, ok := node.(*syntax.Lit); ok && syntax.ValidName(name.Value) && c.holdsValue(name.Value) {
			return true
		}
	}
	return false
}

func (c *scriptCheck) checkCall(call *syntax.CallExpr) error {
	unquoted := func(part syntax.WordPart) bool {
		_, quoted := part.(*syntax.DblQuoted)
		return !quoted && c.expandsValue(part)
	}
	command := make([]word, len(call.Args))
	for i, arg := range call.Args {
		if i > 0 && slices.ContainsFunc(arg.Parts, unquoted) {
			return scriptError(arg, "expands a parameter without quotes, so its value could become several arguments", "put the variable in double quotes")
		}
		command[i] = word{text: literalText(arg.Parts), fromUser: c.expandsValue(arg)}
	}
	return checkCommand(command)
}

// literalText returns a word without its quotes and expansions.
func literalText(parts []syntax.WordPart) string {
	var text strings.Builder
	for _, part := range parts {
		switch part := part.(type) {
		case *syntax.Lit:
			text.WriteString(part.Value)
		case *syntax.SglQuoted:
			text.WriteString(part.Value)
		case *syntax.DblQuoted:
			text.WriteString(literalText(part.Parts))
		}
	}
	return text.String()
}

func scriptError(at syntax.Node, problem, remedy string) error {
	return payloadError("argv", fmt.Sprintf("line %d of the script %s", at.Pos().Line(), problem), remedy)
}
