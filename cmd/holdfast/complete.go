package main

import (
	"strings"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/up"
	"holdfast/conf"
)

// completeDirectives completes the arguments of a component's command: the name of a file, or a directive
// and its value.
func completeDirectives(name string) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if words := valuesOf(name, args); words != nil {
			return words, cobra.ShellCompDirectiveNoFileComp
		}
		if !strings.HasPrefix(typed, "-") {
			return nil, cobra.ShellCompDirectiveDefault
		}
		group := up.Group
		if words := strings.Split(typed, "."); len(words) > 2 {
			group = words[1]
		}
		var all []cobra.Completion
		for _, d := range directivesOf(name) {
			all = append(all, cobra.CompletionWithDesc(flagOf(d, group), d.Doc))
		}
		return all, cobra.ShellCompDirectiveNoFileComp
	}
}

// valuesOf returns the values to offer in shell completion when the last of args is the flag of a
// boolean or enumerated directive, and nil otherwise. name is "node", "sentinel" or "proxy".
func valuesOf(name string, args []string) []string {
	if len(args) == 0 {
		return nil
	}
	key, isFlag := strings.CutPrefix(args[len(args)-1], "--")
	if words := strings.SplitN(key, ".", 3); len(words) == 3 {
		key = words[0] + "." + words[2] // turn monitor.GROUP.KEY into monitor.KEY
	}
	d := conf.Lookup(componentOf[name], key)
	switch {
	case !isFlag || d == nil:
		return nil
	case d.Type == conf.Bool:
		return []string{"yes", "no"}
	}
	return d.Enum
}

// completeUp provides shell completion for the flags of `holdfast up`, excluding the directives that
// it passes on to the components.
func completeUp(_ *cobra.Command, _ []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
	if !strings.HasPrefix(typed, "-") {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return up.Flags(), cobra.ShellCompDirectiveNoFileComp
}
