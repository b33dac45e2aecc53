package command

import (
	_ "embed"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Docs is a command's entry in COMMAND DOCS. Names, versions, groups and arguments match Redis, or
// Valkey where Redis lacks the command or argument.
type Docs struct {
	Summary    string
	Since      string // version that introduced the command
	Group      string
	Complexity string
	Flags      []string    // documentation flags: "deprecated" or "syscmd"
	Deprecated string      // version that deprecated the command; empty if none did
	Replaced   string      // what to use instead of the command if it is deprecated
	History    [][2]string // pairs of a version and a description of what changed in it
	Arguments  []*Argument
}

// Argument describes one argument of a command. It can also group the nested Arguments: Type "oneof"
// is a choice between them, and Type "block" is a sequence of them.
type Argument struct {
	Name, Type string
	Display    string // name to show in a usage line; empty if Type is "oneof" or "block"
	KeySpec    int    // index of the argument's key specification, or -1
	Token      string // keyword that precedes the argument or is the argument itself; two quotes (`""`) stand for an empty keyword
	Since      string
	Deprecated string
	Flags      []string // any of "optional", "multiple" and "multiple_token"
	Arguments  []*Argument
}

// docsText has a paragraph for each command: its name after an @, a line for
// each field, and below `arguments` a line for each argument, indented by its
// depth: type, name, then flags and values.
//
//go:embed docs.txt
var docsText string

// Documentation returns the documentation of all commands, keyed by full name, such as "config|get".
// The first call parses the embedded text.
var Documentation = sync.OnceValue(func() map[string]*Docs { return parseDocs(docsText) })

// NewerThan reports whether c was introduced after the given version of Redis, such as "7.0" or
// "7.2.6". For a command that only Valkey has, Valkey's version counts.
func (c *Command) NewerThan(version string) bool {
	d := Documentation()[c.Full]
	return d != nil && slices.Compare(versionNumbers(d.Since), versionNumbers(version)) > 0
}

// versionNumbers returns the major, minor and patch numbers of a version.
func versionNumbers(version string) []int {
	numbers := make([]int, 3)
	for i, part := range strings.SplitN(version, ".", len(numbers)) {
		numbers[i], _ = strconv.Atoi(part) // a part that is not a number counts as 0
	}
	return numbers
}

func parseDocs(text string) map[string]*Docs {
	all := make(map[string]*Docs)
	var d *Docs
	var above []*Argument // above[i] is the argument most recently parsed at nesting depth i+1
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case line == "":
		case line[0] == '@':
			d = new(Docs)
			all[line[1:]] = d
		case line[0] == ' ':
			depth := len(line) - len(strings.TrimLeft(line, " "))
			a := parseArgument(strings.Fields(line))
			if depth == 1 {
				d.Arguments = append(d.Arguments, a)
			} else {
				parent := above[depth-2]
				parent.Arguments = append(parent.Arguments, a)
			}
			above = append(above[:depth-1], a)
		default:
			d.set(strings.Cut(line, " "))
		}
	}
	return all
}

func (d *Docs) set(field, value string, _ bool) {
	switch field {
	case "summary":
		d.Summary = value
	case "since":
		d.Since = value
	case "group":
		d.Group = value
	case "complexity":
		d.Complexity = value
	case "flags":
		d.Flags = strings.Fields(value)
	case "deprecated":
		d.Deprecated = value
	case "replaced":
		d.Replaced = value
	case "history":
		version, change, _ := strings.Cut(value, " ")
		d.History = append(d.History, [2]string{version, change})
	}
}

func parseArgument(words []string) *Argument {
	a := &Argument{Type: words[0], Name: words[1], KeySpec: -1}
	if a.Type != "oneof" && a.Type != "block" {
		a.Display = a.Name
	}
	for _, w := range words[2:] {
		switch field, value, _ := strings.Cut(w, "="); field {
		case "spec":
			a.KeySpec, _ = strconv.Atoi(value) // tests verify that every spec= value in docs.txt is a number
		case "token":
			a.Token = value
		case "display":
			a.Display = value
		case "since":
			a.Since = value
		case "deprecated":
			a.Deprecated = value
		default:
			a.Flags = append(a.Flags, w)
		}
	}
	return a
}

// HelpLines returns the HELP reply of a container command in Redis's format: a usage line, then each
// subcommand with its description. pairs alternates subcommands and descriptions, and excludes HELP itself.
func HelpLines(container string, pairs []string) []string {
	lines := []string{strings.ToUpper(container) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"}
	for i, line := range append(slices.Clone(pairs), "HELP", "Print this help.") {
		lines = append(lines, strings.Repeat(" ", i%2*4)+line)
	}
	return lines
}
