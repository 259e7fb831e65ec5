package handlers

import (
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/belfry-io/belfry/internal/paramclass"
)

// This file finds the variables and functions of a script that carry the values of parameters.

// argumentsOf returns the key in scriptCheck.derived for the arguments of a function, or of the
// script if function is "".
func argumentsOf(function string) string { return function + " arguments" }

// outputOf returns the key in scriptCheck.derived for the output of a function.
func outputOf(function string) string { return function + " output" }

// nameOf returns the literal name of a call's command, or "".
func nameOf(call *syntax.CallExpr) string {
	if len(call.Args) == 0 {
		return ""
	}
	return call.Args[0].Lit()
}

// followValues fills c.derived. It repeats, because in a loop or a function a use can precede the assignment.
func (c *scriptCheck) followValues(file *syntax.File) {
	for node := range syntax.Preorder(file) {
		if function, ok := node.(*syntax.FuncDecl); ok && function.Name != nil {
			for inner := range syntax.Preorder(function.Body) {
				c.functions[inner] = function.Name.Value
			}
		}
	}
	for c.changed = true; c.changed; {
		c.changed = false
		for node := range syntax.Preorder(file) {
			c.followAssignment(node)
		}
	}
}

func (c *scriptCheck) derive(key string, t taint) {
	if grown := c.derived[key].with(t); grown != c.derived[key] {
		c.derived[key], c.changed = grown, true
	}
}

func (c *scriptCheck) followAssignment(node syntax.Node) {
	switch node := node.(type) {
	case *syntax.Assign:
		if node.Name != nil {
			c.derive(node.Name.Value, c.taintOf(node))
		}
	case *syntax.ParamExp:
		if node.Param != nil && node.Exp != nil && node.Exp.Word != nil && (node.Exp.Op == syntax.AssignUnset || node.Exp.Op == syntax.AssignUnsetOrNull) {
			c.derive(node.Param.Value, taintOfDefault(c.taintOf(node.Exp.Word).copied))
		}
	case *syntax.WordIter:
		c.derive(node.Name.Value, c.taintOf(node))
		if !node.InPos.IsValid() {
			c.derive(node.Name.Value, copyOf(c.taintOfVariable("@", node).copied))
		}
	case *syntax.FuncDecl:
		// The output may be a whole command around a restricted value, so only other values count.
		if node.Name != nil && c.printed(node.Body) == paramclass.Text {
			c.derive(outputOf(node.Name.Value), copyOf(paramclass.Text))
		}
	case *syntax.Stmt:
		if call, ok := node.Cmd.(*syntax.CallExpr); ok && len(call.Args) > 0 {
			c.followCall(call, node.Redirs)
		}
	}
}

// taintOfDefault returns the taint that ${NAME:=VALUE} gives to NAME. A value without shell syntax
// must not become a program, but stored jobs may rely on passing it to an evaluator.
func taintOfDefault(class paramclass.Class) taint {
	if class == paramclass.Text {
		return copyOf(class)
	}
	return taint{may: min(class, paramclass.Fixed), copied: class}
}

func (c *scriptCheck) followCall(call *syntax.CallExpr, redirections []*syntax.Redirect) {
	var passed taint
	for _, arg := range call.Args[1:] {
		passed = passed.with(c.taintOf(arg))
	}
	switch name := nameOf(call); name {
	case "read", "mapfile", "readarray":
		input := c.anyValue().with(c.taintOfInput(redirections))
		for _, arg := range call.Args[1:] {
			c.derive(arg.Lit(), input)
		}
	case "printf":
		if len(call.Args) > 2 && call.Args[1].Lit() == "-v" {
			c.derive(call.Args[2].Lit(), c.taintOf(call))
		}
	case "set":
		c.derive(argumentsOf(c.functions[call]), passed)
	case "":
	default:
		c.derive(argumentsOf(name), passed)
	}
}

// printed returns the widest class that a function's body copies to its standard output.
func (c *scriptCheck) printed(body syntax.Node) (class paramclass.Class) {
	syntax.Walk(body, func(node syntax.Node) bool {
		switch node := node.(type) {
		case *syntax.Stmt:
			if slices.ContainsFunc(node.Redirs, redirectsOutput) {
				return false
			}
			if call, ok := node.Cmd.(*syntax.CallExpr); ok && nameOf(call) == "cat" {
				class = max(class, c.taintOfInput(node.Redirs).copied)
			}
		case *syntax.BinaryCmd:
			if isPipe(node) {
				class = max(class, c.printed(node.Y))
				return false
			}
		case *syntax.CallExpr:
			if len(node.Args) > 0 && (len(node.Args) == 1 || node.Args[1].Lit() != "-v") { // printf -v prints nothing
				class = max(class, c.taintOf(node).copied)
			}
			return false
		case *syntax.Word: // a command in it prints into the word
			return false
		}
		return true
	})
	return class
}

func redirectsOutput(r *syntax.Redirect) bool { return !isInput(r) && (r.N == nil || r.N.Value == "1") }

// taintOfInput returns the taint of a statement's input redirections. The name of a file is not its content.
func (c *scriptCheck) taintOfInput(redirections []*syntax.Redirect) (t taint) {
	for _, r := range redirections {
		if strings.HasPrefix(r.Op.String(), "<<") {
			t = t.with(c.taintOf(r))
		}
	}
	return t
}

// anyValue returns the taint of something that could hold the value of any parameter.
func (c *scriptCheck) anyValue() (t taint) {
	for _, class := range c.commands.params {
		t.may = max(t.may, class)
	}
	return t
}

// taintOfVariable returns the taint of a variable at a node of the script.
func (c *scriptCheck) taintOfVariable(name string, at syntax.Node) taint {
	if name != "" && strings.Trim(name, "0123456789@*") == "" {
		return c.anyValue().with(c.derived[argumentsOf(c.functions[at])])
	}
	return c.derived[name].with(copyOf(c.commands.params[name]))
}

// taintOf returns the taint of everything that root expands.
func (c *scriptCheck) taintOf(root syntax.Node) (t taint) {
	syntax.Walk(root, func(node syntax.Node) bool {
		t = t.with(c.ownTaint(node))
		call, ok := node.(*syntax.CallExpr)
		if !ok || slices.Contains([]string{"", "echo", "printf"}, nameOf(call)) {
			return true
		}
		for inner := range syntax.Preorder(call) { // the output of other programs need not be a copy
			t.may = max(t.may, c.ownTaint(inner).may)
		}
		return false
	})
	return t
}

// ownTaint returns the taint of a node without its children.
func (c *scriptCheck) ownTaint(node syntax.Node) taint {
	switch node := node.(type) {
	case *syntax.ParamExp:
		if onlyTests := node.Length || usesAlternative(node); !onlyTests && node.Param != nil {
			return c.taintOfVariable(node.Param.Value, node)
		}
	case *syntax.CallExpr:
		if nameOf(node) == "printenv" {
			return c.anyValue()
		}
		return c.derived[outputOf(nameOf(node))]
	case *syntax.Lit:
		return c.taintOfText(node.Value)
	case *syntax.SglQuoted:
		return c.taintOfText(node.Value)
	}
	return taint{}
}

// taintOfText returns the taint of literal text, into which the enclosing command may have put a value.
func (c *scriptCheck) taintOfText(text string) taint {
	if strings.Contains(text, valueMark) {
		return c.script.taint
	}
	return taint{}
}

// variableIn names the variable or command in root that brings the widest class of values.
func (c *scriptCheck) variableIn(root syntax.Node) (name string) {
	var found taint
	for node := range syntax.Preorder(root) {
		t := c.ownTaint(node)
		if t.may < found.may || t.may == found.may && t.copied <= found.copied {
			continue
		}
		found = t
		switch node := node.(type) {
		case *syntax.ParamExp:
			name = "$" + node.Param.Value
		case *syntax.CallExpr:
			name = "$(" + nameOf(node) + ")"
		default:
			name = c.script.variable
		}
	}
	return name
}

// usesAlternative reports whether an expansion only tests its variable, as ${NAME:+text} does.
func usesAlternative(e *syntax.ParamExp) bool {
	return e.Exp != nil && (e.Exp.Op == syntax.AlternateUnset || e.Exp.Op == syntax.AlternateUnsetOrNull)
}
