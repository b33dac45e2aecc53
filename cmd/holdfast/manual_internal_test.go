package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/testonly/docpage"
	"holdfast/cmd/internal/up"
	"holdfast/conf"
)

// commandPrefix matches the words after which a command follows. Elsewhere, holdfast may name the unit or the user.
const commandPrefix = `(?:\b(?:if|while|until|do|then|else|exec|time|timeout \S+|sudo(?: -u \S+)?)| --) `

var (
	codeSpan = regexp.MustCompile("`([^`]+)`")
	// invocation matches the program where a shell expects a command, or by its path. Its arguments end with the command.
	invocation = regexp.MustCompile(`(?m)(?:(?:^|[|;&(!]|` + commandPrefix + `|\b[A-Z_]+=\S* ) *|(?:[ .]|/bin|run \./cmd)/)` +
		`holdfast((?: +(?:'[^']*'|"[^"]*"|[<>]+ *[^\s|;&()]+|[^\s|;&()<>#'"])+)+)`)
	quotedWord = regexp.MustCompile(`(?:'[^']*'|"[^"]*"|\S)+`)
	flagWord   = regexp.MustCompile(`^--?[a-zA-Z][\w.-]*`)
)

// No test types the examples and the commands within sentences. They must at least name what exists.
func TestManualNamesRealCommandsAndFlags(t *testing.T) {
	checked := 0
	for _, page := range docpage.UsersPages(t) {
		var code []string
		for _, b := range docpage.Parse(page.Text) {
			if b.Language == "sh" || b.Language == "ini" {
				code = append(code, strings.ReplaceAll(b.Text, "\\\n", ""))
			}
		}
		for _, m := range codeSpan.FindAllStringSubmatch(page.Prose(), -1) {
			code = append(code, strings.ReplaceAll(m[1], "\n", " "))
		}
		for _, m := range invocation.FindAllStringSubmatch(strings.Join(code, "\n"), -1) {
			checked++
			if err := checkInvocation(m[1]); err != nil {
				t.Errorf("%s: holdfast%s: %v", page.Path, m[1], err)
			}
		}
	}
	if checked < 100 {
		t.Errorf("only %d commands were found", checked)
	}
	for _, wrong := range []string{"stat", "ca make", "status --patience 1m", "cli -Q", "serve --peer a", "up --proxy.appendonly no", "proxy --nodes 3"} {
		if checkInvocation(wrong) == nil {
			t.Errorf("holdfast %s passes the check", wrong)
		}
	}
}

// checkInvocation returns an error if the arguments have an unknown subcommand or flag.
func checkInvocation(args string) error {
	cmd, words := newRoot(), quotedWord.FindAllString(args, -1)
	cmd.InitDefaultHelpCmd()
	cmd.InitDefaultCompletionCmd()
	for ; cmd.HasSubCommands() && len(words) > 0 && 'a' <= words[0][0] && words[0][0] <= 'z'; words = words[1:] {
		i := slices.IndexFunc(cmd.Commands(), func(sub *cobra.Command) bool { return sub.Name() == words[0] })
		if i < 0 {
			return fmt.Errorf("%s has no subcommand %s", cmd.CommandPath(), words[0])
		}
		cmd = cmd.Commands()[i]
	}
	if cmd.HasSubCommands() && len(words) > 0 && words[0][0] != '-' {
		return nil // a placeholder or a variable stands for the subcommand
	}
	for _, word := range words {
		if cmd.Name() == "cli" && word == "setuser" {
			break // the rest are ACL rules, such as -flushall
		}
		if flag := flagWord.FindString(word); flag != "" && flag != "--help" && !hasFlag(cmd, flag) {
			return fmt.Errorf("%s has no flag %s", cmd.CommandPath(), flag)
		}
	}
	return nil
}

func hasFlag(cmd *cobra.Command, flag string) bool {
	name, long := strings.CutPrefix(flag, "--")
	switch {
	case !long:
		return len(flag) == 2 && cmd.Flags().ShorthandLookup(flag[1:]) != nil
	case !cmd.DisableFlagParsing:
		return cmd.Flag(name) != nil
	case componentOf[cmd.Name()] != 0:
		return name == "check" || conf.Lookup(componentOf[cmd.Name()], name) != nil
	}
	for prefix, component := range componentOf {
		if key := strings.TrimPrefix(name, prefix+"."); conf.Lookup(component, key) != nil || conf.Lookup(component, "monitor."+key) != nil {
			return true
		}
	}
	return slices.Contains(map[string][]string{"up": up.Flags(), "serve": serve.Flags()}[cmd.Name()], flag)
}
