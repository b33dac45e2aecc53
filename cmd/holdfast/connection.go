package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"holdfast/cmd/internal/reach"
)

// connectionFlags returns the flags that every tool has for connecting, and those that only some have.
func connectionFlags() (common, extra *pflag.FlagSet) {
	var basic, all, group pflag.FlagSet
	new(reach.Flags).Register(&basic)
	new(reach.Flags).RegisterRedisCLI(&all)
	new(reach.GroupFlags).Register(&group)
	all.AddFlagSet(&group)
	common, extra = new(pflag.FlagSet), new(pflag.FlagSet)
	all.VisitAll(func(f *pflag.Flag) {
		if basic.Lookup(f.Name) == nil {
			extra.AddFlag(f)
		} else if f.Name != "help" {
			common.AddFlag(f)
		}
	})
	return common, extra
}

// connectionTopic returns the help topic that describes the connection flags.
func connectionTopic() *cobra.Command {
	common, extra := connectionFlags()
	common.Lookup("port").DefValue = "0" // not shown, because each tool's help has its own
	return &cobra.Command{
		Use:   "connection",
		Short: "Flags with which the tools connect and log in",
		Long: "Every tool whose help refers to this topic takes these flags:\n\n" + common.FlagUsagesWrapped(80) +
			"\nA tool takes these only if its help names them:\n\n" + strings.TrimRight(extra.FlagUsagesWrapped(80), "\n"),
	}
}

// foldConnectionFlags hides the connection flags of cmd, if it has them, and returns the paragraph that replaces
// them. Call it only to render help, because completion does not offer hidden flags.
func foldConnectionFlags(cmd *cobra.Command) string {
	if cmd.Flag("uri") == nil {
		return ""
	}
	common, extra := connectionFlags()
	common.VisitAll(func(f *pflag.Flag) { cmd.Flag(f.Name).Hidden = true })
	text, separator := "\nConnection flags (default port "+cmd.Flag("port").DefValue+`): see "holdfast help connection"`, ".\nThey include"
	extra.VisitAll(func(f *pflag.Flag) {
		if own := cmd.Flag(f.Name); own != nil && own.Usage == f.Usage { // otherwise the tool has given the name its own meaning
			own.Hidden = true
			text, separator = text+separator+" --"+f.Name, ","
		}
	})
	return text + ".\n"
}
