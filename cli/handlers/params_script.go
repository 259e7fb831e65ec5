package handlers

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// A scriptCheck follows the values of parameters through a shell script that is part of a payload. It
// finds mistakes, but is no sandbox, because the job's author can run any command anyway.
type scriptCheck struct {
	derived   map[string]bool // the variables that may hold a value
	constants map[string]word // the latest assignment to each variable
	readers   map[string]bool // the functions that can run their input
	depth     int             // the number of enclosing scripts
}

// These limits bound the work of a check, which grows faster than the script.
const (
	maxCheckedScript = 8 << 10
	maxNestedScripts = 3
)

// checkScript returns an error if the script would run a value, or split it into several arguments.
// outer is the check of the enclosing script, or nil.
func checkScript(script string, outer *scriptCheck) error {
	if len(script) > maxCheckedScript {
		return payloadError("argv", fmt.Sprintf("the script of a job with parameters has %d bytes", len(script)), fmt.Sprintf("use at most %d, or run it from a file", maxCheckedScript))
	}
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		return payloadError("argv", "the script cannot be checked for its use of parameters: "+err.Error(), "correct it, or run it from a file")
	}

	c := scriptCheck{derived: map[string]bool{}, constants: map[string]word{}, readers: map[string]bool{}}
	if outer != nil {
		maps.Copy(c.derived, outer.derived)
		c.depth = outer.depth + 1
	}
	if c.depth >= maxNestedScripts {
		return payloadError("argv", fmt.Sprintf("the command nests more than %d shell scripts", maxNestedScripts), useScriptFile)
	}

	// In a loop or a function, a use can precede the assignment.
	for known := -1; known < len(c.derived); {
		known = len(c.derived)
		for node := range syntax.Preorder(file) {
			c.followAssignment(node)
		}
	}
	// A function can use a later assignment, so the check starts with the final values. It then follows
	// the assignments again, so that other commands see the preceding one.
	for node := range syntax.Preorder(file) {
		c.followDefinition(node)
	}
	for node := range syntax.Preorder(file) {
		c.followDefinition(node)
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
		if len(node.Args) > 2 && node.Args[0].Lit() == "printf" && node.Args[1].Lit() == "-v" {
			name = &syntax.Lit{Value: node.Args[2].Lit()}
		}
	}
	if name != nil && c.expandsValue(node) {
		c.derived[name.Value] = true
	}
}

// followDefinition records the variables and functions that may stand for a program.
func (c *scriptCheck) followDefinition(node syntax.Node) {
	switch node := node.(type) {
	case *syntax.Assign:
		if node.Name != nil && node.Value != nil {
			c.constants[node.Name.Value] = c.wordOf(node.Value.Parts)
		}
	case *syntax.FuncDecl:
		if node.Name != nil {
			c.readers[node.Name.Value] = c.checkReaders(node.Body) != nil
		}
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
			onlyTests := node.Length || usesAlternative(node)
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
		call, ok := node.(*syntax.CallExpr)
		if ok && len(call.Args) > 0 && (c.readers[call.Args[0].Lit()] || runsInput(c.wordsOf(call))) {
			return scriptError(call, "puts a parameter into the input of a program that can run its input", useScriptFile)
		}
	}
	return nil
}

func (c *scriptCheck) checkCall(call *syntax.CallExpr) error {
	if err := checkCommand(c.wordsOf(call)); err != nil {
		return err
	}
	for _, arg := range call.Args {
		if slices.ContainsFunc(arg.Parts, c.splitsValue) {
			return scriptError(arg, "expands a parameter without quotes, so its value could become several arguments", "put the variable in double quotes")
		}
	}
	return nil
}

// splitsValue reports whether a part of a word expands a value outside double quotes.
func (c *scriptCheck) splitsValue(part syntax.WordPart) bool {
	switch part := part.(type) {
	case *syntax.DblQuoted:
		return false
	case *syntax.ParamExp:
		if usesAlternative(part) && part.Exp.Word != nil {
			return slices.ContainsFunc(part.Exp.Word.Parts, c.splitsValue)
		}
	}
	return c.expandsValue(part)
}

// usesAlternative reports whether an expansion only tests its variable, as ${NAME:+text} does.
func usesAlternative(e *syntax.ParamExp) bool {
	return e.Exp != nil && (e.Exp.Op == syntax.AlternateUnset || e.Exp.Op == syntax.AlternateUnsetOrNull)
}

// wordsOf returns the words of a call, with the text of the variables that the script has assigned.
func (c *scriptCheck) wordsOf(call *syntax.CallExpr) (command []word) {
	for _, arg := range call.Args {
		whole := c.wordOf(arg.Parts)
		whole.fromUser = c.expandsValue(arg)
		if _, unquoted := arg.Parts[0].(*syntax.ParamExp); !unquoted || whole.fromUser || whole.unknown {
			command = append(command, whole)
			continue
		}
		for field := range strings.FieldsSeq(whole.text) {
			command = append(command, word{text: field, script: c})
		}
	}
	return command
}

// maxConstant is the length up to which wordOf expands variables, because each assignment can
// double the length.
const maxConstant = 256

// wordOf returns a word without its quotes, and with the known results of its expansions.
func (c *scriptCheck) wordOf(parts []syntax.WordPart) word {
	var text strings.Builder
	expands := false
	for _, part := range parts {
		switch part := part.(type) {
		case *syntax.Lit:
			text.WriteString(part.Value)
		case *syntax.SglQuoted:
			text.WriteString(part.Value)
		case *syntax.DblQuoted:
			quoted := c.wordOf(part.Parts)
			text.WriteString(quoted.text)
			expands = expands || quoted.unknown
		case *syntax.ParamExp:
			if value := c.constantOf(part); text.Len()+len(value) <= maxConstant {
				text.WriteString(value)
			}
			expands = true // even if the variable is empty, because another branch may have assigned it
		default:
			expands = true
		}
	}
	return word{text: text.String(), unknown: expands && text.Len() == 0, script: c}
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

func scriptError(at syntax.Node, problem, remedy string) error {
	return payloadError("argv", fmt.Sprintf("line %d of the script %s", at.Pos().Line(), problem), remedy)
}
