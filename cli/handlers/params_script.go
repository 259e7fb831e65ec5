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
	case *syntax.CallExpr: // any input may contain a value
		if len(node.Args) > 0 && slices.Contains([]string{"read", "mapfile", "readarray"}, node.Args[0].Lit()) {
			for _, arg := range node.Args[1:] {
				c.derived[arg.Lit()] = true
			}
		}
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
		switch node := node.(type) {
		case *syntax.ParamExp:
			onlyTests := node.Length || node.Exp != nil && (node.Exp.Op == syntax.AlternateUnset || node.Exp.Op == syntax.AlternateUnsetOrNull)
			if !onlyTests && node.Param != nil && c.holdsValue(node.Param.Value) {
				return true
			}
		case *syntax.CallExpr:
			if len(node.Args) > 0 && node.Args[0].Lit() == "printenv" {
				return true
			}
		}
	}
	return false
}

func (c *scriptCheck) check(node syntax.Node) error {
	if slices.ContainsFunc(arithmeticOf(node), c.evaluatesValue) { // bash runs the commands in an array index
		return scriptError(node, "evaluates a parameter as arithmetic, which can run commands", "use expr, or a test in single brackets")
	}
	switch node := node.(type) {
	case *syntax.CallExpr:
		return c.checkCall(node)
	case *syntax.Assign:
		if node.Name != nil && loadsCode(node.Name.Value) && node.Name.Value == strings.ToUpper(node.Name.Value) && c.expandsValue(node) {
			return scriptError(node, "assigns a parameter to "+node.Name.Value+", which can load code", "use a variable with a lowercase name")
		}
	case *syntax.BinaryCmd:
		if (node.Op == syntax.Pipe || node.Op == syntax.PipeAll) && c.expandsValue(node.X) {
			return c.checkReaders(node.Y)
		}
	case *syntax.Stmt:
		if slices.ContainsFunc(node.Redirs, func(r *syntax.Redirect) bool { return strings.HasPrefix(r.Op.String(), "<") && c.expandsValue(r) }) {
			return c.checkReaders(node)
		}
	}
	return nil
}

// arithmeticOf returns the parts of a node that bash evaluates as arithmetic. Some may be nil.
func arithmeticOf(node syntax.Node) []syntax.Node {
	whole := false
	switch node := node.(type) {
	case *syntax.ArithmExp, *syntax.ArithmCmd, *syntax.LetClause, *syntax.CStyleLoop:
		whole = true
	case *syntax.BinaryTest:
		whole = slices.Contains([]string{"-eq", "-ne", "-lt", "-le", "-gt", "-ge"}, node.Op.String())
	case *syntax.UnaryTest:
		whole = node.Op == syntax.TsVarSet
	case *syntax.DeclClause: // with an option such as -i
		whole = slices.ContainsFunc(node.Args, func(arg *syntax.Assign) bool { return arg.Name == nil })
	case *syntax.Assign:
		return []syntax.Node{node.Index}
	case *syntax.ParamExp:
		if node.Slice != nil {
			return []syntax.Node{node.Index, node.Slice.Offset, node.Slice.Length}
		}
		return []syntax.Node{node.Index}
	}
	if whole {
		return []syntax.Node{node}
	}
	return nil
}

// evaluatesValue reports whether arithmetic uses a value, whose variable needs no "$" there.
func (c *scriptCheck) evaluatesValue(arithmetic syntax.Node) bool {
	if arithmetic == nil {
		return false
	}
	for node := range syntax.Preorder(arithmetic) {
		if name, ok := node.(*syntax.Lit); ok && syntax.ValidName(name.Value) && c.holdsValue(name.Value) {
			return true
		}
	}
	return c.expandsValue(arithmetic)
}

// checkReaders checks a statement whose standard input may contain a value.
func (c *scriptCheck) checkReaders(statement *syntax.Stmt) error {
	for node := range syntax.Preorder(statement) {
		if call, ok := node.(*syntax.CallExpr); ok && runsInput(c.wordsOf(call)) {
			return scriptError(call, "puts a parameter into the input of a program that can run its input", useScriptFile)
		}
	}
	return nil
}

func (c *scriptCheck) checkCall(call *syntax.CallExpr) error {
	if err := checkCommand(c.wordsOf(call)); err != nil {
		return err
	}
	unquoted := func(part syntax.WordPart) bool {
		_, quoted := part.(*syntax.DblQuoted)
		return !quoted && c.expandsValue(part)
	}
	for _, arg := range call.Args {
		if slices.ContainsFunc(arg.Parts, unquoted) {
			return scriptError(arg, "expands a parameter without quotes, so its value could become several arguments", "put the variable in double quotes")
		}
	}
	return nil
}

func (c *scriptCheck) wordsOf(call *syntax.CallExpr) []word {
	command := make([]word, len(call.Args))
	for i, arg := range call.Args {
		command[i] = word{text: literalText(arg.Parts), fromUser: c.expandsValue(arg)}
	}
	return command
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
