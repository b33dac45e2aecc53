package main

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"holdfast/cmd/internal/journal"
)

// idleRule says when flags have no effect. Its fields are lists of flag names, in which COMMAND stands for the
// arguments. Rules apply in order, and a flag without effect no longer counts as given. A rule without a condition
// always applies.
type idleRule struct {
	flags   string
	with    string // they have none with one of these
	without string // they have none without one of these
	when    string // the rule applies only with this flag
	first   bool   // only the first of them that is given has one
}

const (
	cliModes   = "version pipe scan memkeys bigkeys stat latency latency-history rdb restore functions-rdb replica eval"
	noReplies  = "pipe memkeys bigkeys stat rdb restore functions-rdb" // the modes that print no replies
	loginFlags = "user password password-file"
	tlsFlags   = "tls sni cacert cacertdir insecure cert key tls-group-ca"
)

// serverRules apply to every command that names a server. Package reach reports what depends on the flags' values.
var serverRules = []idleRule{
	{flags: "password pass", with: "askpass"},
	{flags: "password-file", with: "askpass password pass"},
	{flags: "uri socket", first: true},
	{flags: "host port dir", with: "socket"},
	{flags: "cacert cacertdir", with: "insecure"},
	{flags: "key", without: "cert"},
}

// idleRules has the rules of each subcommand.
var idleRules = map[string][]idleRule{
	"cli": {
		{flags: cliModes, first: true},
		{flags: "COMMAND stdin stdin-tag repeat", with: strings.TrimSuffix(cliModes, " eval")},
		{flags: "cluster"},
		{flags: "repeat", without: "COMMAND stdin eval"},
		{flags: "interval", without: "repeat stat latency-history"},
		{flags: "pipe-timeout", without: "pipe restore"},
		{flags: "pattern", without: "scan bigkeys memkeys restore"},
		{flags: "type count", without: "scan bigkeys memkeys"},
		{flags: "memkeys-samples", without: "memkeys"},
		{flags: "replace", without: "restore"},
		{flags: "db", with: "stat latency latency-history rdb functions-rdb replica"},
		{flags: "resp3 resp2", with: "rdb restore functions-rdb replica"},
		{flags: "resp3 resp2", first: true},
		{flags: "json quoted-json csv raw no-raw delimiter end", with: noReplies},
		{flags: "raw no-raw delimiter end", with: "replica"},
		{flags: "json quoted-json csv raw no-raw", first: true},
		{flags: "delimiter end", with: "json quoted-json csv no-raw"},
		{flags: "delimiter", with: "scan latency latency-history"},
	},
	"bench": {
		{flags: "tests mix", with: "COMMAND"},
		{flags: "pipeline", with: "rate"},
		{flags: "requests", with: "duration", when: "rate"},
	},
	"health": {
		{flags: loginFlags, with: "alive connected ready spare-among"},
		{flags: tlsFlags, with: "ready spare-among"},
	},
	"status": {{flags: "dir", with: "file"}},
	"config": {{flags: "dir", with: "file"}},
	"report": {{flags: "dir", with: "file"}},
	"top":    {{flags: "db"}},                  // it measures all databases
	"remove": {{flags: "auth-user auth-pass"}}, // it talks only to the sentinels
	"token":  {{flags: "auth-user auth-pass"}}, // for all its subcommands
	"retire": {{flags: "dir", with: "force"}},
}

// checkIdleFlags warns of what a command will ignore. It returns an error if that is a part of a restore's
// selection, because the restore would report success without those keys. args is the whole command line.
func checkIdleFlags(cmd *cobra.Command, args []string) error {
	if cmd.DisableFlagParsing { // its flags are directives, which are checked where they are read
		return nil
	}
	_, args, _ = cmd.Root().Find(args)
	for _, name := range repeatedFlags(cmd.Flags(), args) {
		if (name == "pattern" || name == "db") && (cmd.Name() == "restore" || cliMode(cmd.Flags()) == "restore") {
			return unchanged(fmt.Errorf("--%s is given more than once: run one restore for each value", name))
		}
		warn("--" + name + " is given more than once, and only its last value counts")
	}
	for _, text := range idleFlags(cmd) {
		warn(text)
	}
	return nil
}

func warn(text string) { fmt.Fprintln(journal.At(os.Stderr, slog.LevelWarn), "Warning:", text) }

// repeatedFlags names the flags that take one value and were given several.
func repeatedFlags(flags *pflag.FlagSet, args []string) (names []string) {
	seen := map[string]string{}
	_ = flags.ParseAll(args, func(f *pflag.Flag, value string) error { // it sets nothing, and has succeeded before
		_, isList := f.Value.(pflag.SliceValue)
		name := cmp.Or(map[string]string{"pass": "password"}[f.Name], f.Name)
		if earlier, again := seen[name]; again && earlier != value && !isList {
			names = append(names, name)
		}
		seen[name] = value
		return nil
	})
	return slices.Compact(names)
}

// idleFlags describes the flags that have no effect. It unsets those that name a server, so that a bad value cannot
// fail the command.
func idleFlags(cmd *cobra.Command) (texts []string) {
	flags, idle := cmd.Flags(), map[string]bool{}
	active := func(names string) []string {
		return slices.DeleteFunc(strings.Fields(names), func(name string) bool { return idle[name] || !given(flags, name) })
	}
	rules := idleRules[cmd.Name()]
	if rules == nil && cmd.HasParent() {
		rules = idleRules[cmd.Parent().Name()]
	}
	for _, r := range slices.Concat(rules, serverRules) {
		for _, name := range active(r.flags) {
			text := flagName(flags, name) + " has no effect"
			switch with := active(r.with); {
			case r.when != "" && !given(flags, r.when):
				continue
			case r.first && active(r.flags)[0] != name:
				text += " with " + flagName(flags, active(r.flags)[0])
			case len(with) > 0:
				text += " with " + flagName(flags, with[0])
			case r.first || r.with != "" || len(active(r.without)) > 0:
				continue
			case r.without != "":
				text += " without " + strings.ReplaceAll("--"+strings.ReplaceAll(r.without, " ", " or --"), "--COMMAND", "an argument")
			}
			texts, idle[name] = append(texts, text), true
			if f := flags.Lookup(name); slices.Contains(strings.Fields("host port socket dir auth-user "+loginFlags+" "+tlsFlags), name) {
				_ = f.Value.Set(f.DefValue) // a default is always valid
				f.Changed = false
			}
		}
	}
	return texts
}

// given reports whether a flag is on the command line, and asks for something.
func given(flags *pflag.FlagSet, name string) bool {
	f := flags.Lookup(name)
	if f == nil {
		return name == "COMMAND" && flags.NArg() > 0
	}
	return f.Changed && !slices.Contains([]string{"string ", "bool false", "float64 0"}, f.Value.Type()+" "+f.Value.String())
}

func flagName(flags *pflag.FlagSet, name string) string {
	switch f := flags.Lookup(name); {
	case f == nil:
		return fmt.Sprintf("the argument %q", flags.Arg(0))
	case f.Shorthand != "":
		return fmt.Sprintf("-%s (--%s)", f.Shorthand, name)
	}
	return "--" + name
}

// cliMode returns the flag that decides what cli does, or "" if it runs commands.
func cliMode(flags *pflag.FlagSet) string {
	modes := strings.Fields(cliModes)
	if i := slices.IndexFunc(modes, func(name string) bool { return given(flags, name) }); i >= 0 {
		return modes[i]
	}
	return ""
}
