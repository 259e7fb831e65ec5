package handlers

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/belfry-io/belfry/internal/paramclass"
)

// A scriptCheck follows the values of parameters through a shell script that is part of a payload. It
// finds mistakes, but is no sandbox, because the job's author can run any command anyway.
type scriptCheck struct {
	commands commandCheck
	script   word // its source is the text of the script
	depth    int  // the number of enclosing scripts

	derived   map[string]taint            // by variable, argumentsOf or outputOf
	changed   bool                        // derived has grown
	functions map[syntax.Node]string      // the function that contains each node
	constants map[string]word             // the latest assignment to each variable
	readers   map[string]paramclass.Class // for each function that can run its input, the narrowest class that is unsafe there
}

// These limits bound the work of a check, which grows faster than the script.
const (
	maxCheckedScript = 8 << 10
	maxNestedScripts = 3
)

// checkScript returns a mistake if the script would run a value, or split it into several arguments.
func (c commandCheck) checkScript(script word, args []word) *mistake {
	if size := len(script.text); size > maxCheckedScript {
		return &mistake{fmt.Sprintf("the script of a job with parameters has %d bytes", size), fmt.Sprintf("use at most %d, or run it from a file", maxCheckedScript)}
	}
	if !script.hasValue() {
		script.source = script.text
	}
	file, err := syntax.NewParser().Parse(strings.NewReader(script.source), "")
	if err != nil {
		return &mistake{"the script cannot be checked for its use of parameters: " + err.Error(), "correct it, or run it from a file"}
	}

	s := scriptCheck{
		commands: c, script: script,
		derived: map[string]taint{}, functions: map[syntax.Node]string{}, constants: map[string]word{}, readers: map[string]paramclass.Class{},
	}
	if outer := script.script; outer != nil {
		maps.Copy(s.derived, outer.derived)
		s.depth = outer.depth + 1
	}
	if s.depth >= maxNestedScripts {
		return &mistake{fmt.Sprintf("the command nests more than %d shell scripts", maxNestedScripts), useScriptFile}
	}
	s.derived[argumentsOf("")] = taintOfAll(args)
	s.followValues(file)
	return s.checkAll(file)
}

func (c *scriptCheck) checkAll(file *syntax.File) *mistake {
	// A function can use a later assignment, so the check starts with the final values. It then follows
	// the assignments again, so that other commands see the preceding one.
	for node := range syntax.Preorder(file) {
		c.followDefinition(node)
	}
	name := "script"
	if c.depth > 0 {
		name = "inner script"
	}
	for node := range syntax.Preorder(file) {
		c.followDefinition(node)
		if at, m := c.check(node); m != nil {
			return &mistake{fmt.Sprintf("in line %d of the %s, %s", at.Pos().Line(), name, m.problem), m.remedy}
		}
	}
	return nil
}

// check returns a mistake in a node, and the part of the node that has it.
func (c *scriptCheck) check(node syntax.Node) (syntax.Node, *mistake) {
	for _, arithmetic := range arithmeticOf(node) {
		if variable := c.evaluatedVariable(arithmetic); variable != "" { // bash runs the commands in an array index
			if declaration, ok := node.(*syntax.DeclClause); ok {
				return node, &mistake{
					declaration.Variant.Value + " with an option or a computed name could evaluate the parameter in " + variable,
					`write NAME="VALUE" with a fixed name, and without options`,
				}
			}
			return node, &mistake{
				"arithmetic evaluates the parameter in " + variable + ", which can run commands",
				"give the parameter the type integer or choice, or use expr or a test in single brackets",
			}
		}
	}
	switch node := node.(type) {
	case *syntax.CallExpr:
		return c.checkCall(node)
	case *syntax.WordIter:
		return c.checkList(node.Items...)
	case *syntax.ArrayElem:
		if node.Index == nil && node.Value != nil {
			return c.checkList(node.Value)
		}
	case *syntax.ParamExp:
		return node, c.checkExpansion(node)
	case *syntax.Assign:
		if node.Name != nil && loadsCode(node.Name.Value) && node.Name.Value == strings.ToUpper(node.Name.Value) && c.taintOf(node).may != paramclass.None {
			return node, &mistake{node.Name.Value + ", which can load code, gets the parameter in " + c.variableIn(node), "use a variable with a lowercase name"}
		}
	case *syntax.BinaryCmd:
		if isPipe(node) {
			return c.checkInput(node.X, node.Y)
		}
	case *syntax.Stmt:
		for _, r := range node.Redirs {
			if !isInput(r) {
				continue
			}
			if at, m := c.checkInput(r, node); m != nil {
				return at, m
			}
		}
	}
	return nil, nil
}

func isPipe(cmd *syntax.BinaryCmd) bool { return cmd.Op == syntax.Pipe || cmd.Op == syntax.PipeAll }

func isInput(r *syntax.Redirect) bool { return strings.HasPrefix(r.Op.String(), "<") }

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

// evaluatedVariable returns a variable through which arithmetic gets a value that can be another
// variable's name, or "". A variable needs no "$" there.
func (c *scriptCheck) evaluatedVariable(arithmetic syntax.Node) string {
	if arithmetic == nil {
		return ""
	}
	for node := range syntax.Preorder(arithmetic) {
		if name, ok := node.(*syntax.Lit); ok && syntax.ValidName(name.Value) && c.taintOfVariable(name.Value, node).may > paramclass.Fixed {
			return "$" + name.Value
		}
	}
	if c.taintOf(arithmetic).may > paramclass.Fixed {
		return c.variableIn(arithmetic)
	}
	return ""
}

// checkInput checks a statement whose standard input comes from source.
func (c *scriptCheck) checkInput(source syntax.Node, statement *syntax.Stmt) (syntax.Node, *mistake) {
	class := c.taintOf(source).may
	if c.commands.mayEvaluate(class) {
		return nil, nil
	}
	if reader := c.readerIn(statement, class); reader != nil {
		return reader, &mistake{"the parameter in " + c.variableIn(source) + " is the input of a program that can run its input", useScriptFile}
	}
	return nil, nil
}

// readerIn returns a call in the statement that can run input with values of a class, or nil.
func (c *scriptCheck) readerIn(statement *syntax.Stmt, class paramclass.Class) *syntax.CallExpr {
	for node := range syntax.Preorder(statement) {
		call, ok := node.(*syntax.CallExpr)
		if !ok {
			continue
		}
		unsafe, isReader := c.readers[nameOf(call)]
		functionRunsInput := isReader && class >= unsafe
		if functionRunsInput || c.commands.runsInput(c.wordsOf(call), class) {
			return call
		}
	}
	return nil
}

func (c *scriptCheck) checkCall(call *syntax.CallExpr) (syntax.Node, *mistake) {
	command := c.wordsOf(call)
	if m := c.commands.check(command); m != nil {
		return call, m
	}
	for _, name := range variableNames(command) {
		if name.copied == paramclass.Text {
			return call, namesVariable(name.variable)
		}
	}
	for _, arg := range call.Args {
		if part := c.unquoted(arg.Parts, func(t taint) bool { return !t.may.Restricted() }); part != nil {
			return part, c.splits(part, "put it in double quotes, or "+restrictIt)
		}
	}
	return nil, nil
}

// listPattern admits names that are separated by spaces or commas, none of which is an option.
const listPattern = paramclass.ExamplePattern + "([ ,]+" + paramclass.ExamplePattern + ")*"

// checkList checks the words of a loop or an array. Splitting is their purpose, so it is a mistake only
// if a value can then become an option or a file name pattern.
func (c *scriptCheck) checkList(items ...*syntax.Word) (syntax.Node, *mistake) {
	for _, item := range items {
		if part := c.unquoted(item.Parts, func(t taint) bool { return t.copied == paramclass.Text }); part != nil {
			return part, c.splits(part, `put it in double quotes if it is one item, or give a list a pattern such as "`+listPattern+`"`)
		}
	}
	return nil, nil
}

func (c *scriptCheck) splits(part syntax.WordPart, remedy string) *mistake {
	variable := c.variableIn(part)
	if _, direct := part.(*syntax.ParamExp); !direct {
		variable = "the substitution with " + variable
	}
	return &mistake{variable + " has no quotes, so a parameter's value could become several arguments", remedy}
}

// unquoted returns the first expansion outside double quotes whose taint is unsafe, or nil.
func (c *scriptCheck) unquoted(parts []syntax.WordPart, unsafe func(taint) bool) syntax.WordPart {
	for _, part := range parts {
		switch part := part.(type) {
		case *syntax.DblQuoted, *syntax.SglQuoted, *syntax.Lit:
			continue
		case *syntax.ParamExp:
			if usesAlternative(part) && part.Exp.Word != nil {
				if inner := c.unquoted(part.Exp.Word.Parts, unsafe); inner != nil {
					return inner
				}
				continue
			}
		}
		if unsafe(c.taintOf(part)) {
			return part
		}
	}
	return nil
}

// checkExpansion checks the expansions that interpret a variable's value.
func (c *scriptCheck) checkExpansion(e *syntax.ParamExp) *mistake {
	if e.Param == nil {
		return nil
	}
	name := e.Param.Value
	class := c.taintOfVariable(name, e).copied
	if class == paramclass.Text && e.Exp != nil && e.Exp.Op == syntax.OtherParamOps && e.Exp.Word != nil && e.Exp.Word.Lit() == "P" {
		return &mistake{"the parameter in $" + name + " is expanded as a prompt, which can run commands", `remove "@P"`}
	}
	// Even a restricted value could select a secret, unless a part of the name is fixed.
	hasFixedPart := c.constants[name].text != ""
	if isIndirect(e) && (class == paramclass.Text || class > paramclass.Fixed && !hasFixedPart) {
		return namesVariable("$" + name)
	}
	return nil
}

// isIndirect reports whether an expansion is ${!NAME}, and not a list of names or indexes.
func isIndirect(e *syntax.ParamExp) bool {
	index, ok := e.Index.(*syntax.Word)
	listsIndexes := ok && (index.Lit() == "@" || index.Lit() == "*")
	return e.Excl && e.Names == 0 && !listsIndexes
}

var promptOption = regexp.MustCompile(`^-[a-z]*p$`) // of read

// variableNames returns the arguments that a builtin of bash takes for the names of variables.
func variableNames(command []word) (names []word) {
	for i := 1; i < len(command); i++ {
		previous := command[i-1].text
		switch builtin := command[0].text; {
		case builtin == "unset",
			builtin == "read" && !promptOption.MatchString(previous),
			previous == "-v" && (builtin == "test" || builtin == "[" || builtin == "printf" && i == 2):
			names = append(names, command[i])
		}
	}
	return names
}

func namesVariable(variable string) *mistake {
	return &mistake{
		"the parameter in " + variable + " names a variable, which can run commands or reveal a secret",
		"use a case statement, or give the parameter the type choice",
	}
}
