// Command holdfast runs a node, a sentinel or a proxy, and provides the tools to operate them.
//
// Each subcommand has a small file here. For a component, it loads the configuration, opens the log, creates
// the component and handles signals. The component's logic is in its own package.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"regexp"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"holdfast/cmd/internal/addressagent"
	"holdfast/cmd/internal/argv"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/journal"
	"holdfast/cmd/internal/printable"
	"holdfast/cmd/internal/successor"
	"holdfast/conf"
)

func main() {
	argv.Hide()
	os.Exit(run(os.Args[1:]))
}

// run is main without the exit, so that deferred functions run. The first SIGINT or SIGTERM
// cancels the context, on which every subcommand stops cleanly. A second signal kills the
// process, unless another holdfast process has started it. Such a child gets the signal twice when
// systemd stops the unit: from systemd and from its parent. The second one may come at any time before the
// exit.
func run(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	if !child.IsService() && !successor.Started() {
		defer stop()
		context.AfterFunc(ctx, stop)
	}
	return execute(ctx, args)
}

// execute runs a command line, prints its error, and returns the exit status.
func execute(ctx context.Context, args []string) int {
	root := newRoot()
	root.SetArgs(args)
	root.SetOut(printable.Writer(os.Stdout)) // a tool that prints data, such as a snapshot, uses os.Stdout
	root.SetErr(printable.Writer(journal.At(os.Stderr, slog.LevelWarn)))
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error { return checkIdleFlags(cmd, args) }
	cmd, err := root.ExecuteContextC(ctx)
	var status exitStatus
	switch {
	case err == nil:
		return 0
	case errors.As(err, &status):
		return int(status)
	}
	text := regexp.MustCompile(`hf1_[\w-]{20,}`).ReplaceAllString(err.Error(), "hf1_…") // a token in the place of a file or a name
	switch text = printable.Text(conf.HideURLPasswords(text)); cmd.Name() {
	case "node", "sentinel", "proxy", "serve", "up", addressagent.Command:
		printFatal(text)
	default: // a tool waits for its reader, which may be a pager
		fmt.Fprintln(journal.At(os.Stderr, slog.LevelError), "holdfast:", text)
	}
	return 1
}

// exitStatus is an error that makes the program exit with this value as its exit code. No message is
// printed, because the subcommand has already printed its own.
type exitStatus int

func (s exitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "holdfast",
		Short: "A highly available Redis endpoint",
		Long: `Holdfast gives an application one Redis endpoint that stays up when the master fails.

A group has three kinds of components: nodes store the data, sentinels monitor the nodes
and agree on the master, and clients connect to a proxy.
"holdfast up" starts a whole group on this machine; "holdfast serve" runs one machine
of a group in production.`,
		Version:       versionText(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	addSubcommands(root)
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		connection := foldConnectionFlags(cmd)
		help(cmd, args)
		fmt.Fprint(cmd.OutOrStdout(), connection)
	})
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if missing, is := errors.AsType[*pflag.ValueRequiredError](err); is && missing.GetSpecifiedName() == "h" {
			return pflag.ErrHelp // -h without a host
		}
		return seeHelp(cmd, err)
	})
	root.CompletionOptions.HiddenDefaultCmd = true
	return root
}

// seeHelp appends a pointer to --help to a usage error.
func seeHelp(cmd *cobra.Command, err error) error {
	return fmt.Errorf("%w; see %s --help", err, cmd.CommandPath())
}

// oneArgument returns a validator that requires exactly one positional argument. Its parameter
// describes that argument in the error message, for example "file".
func oneArgument(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			return nil
		}
		return seeHelp(cmd, fmt.Errorf("%s takes one %s, not %d", cmd.Name(), what, len(args)))
	}
}

// optionalAddress accepts the address of a server, or no argument.
func optionalAddress(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return oneArgument("address")(cmd, args)
}

// noArguments rejects positional arguments.
func noArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return seeHelp(cmd, fmt.Errorf("%s takes flags only, not the argument %q", cmd.Name(), args[0]))
}

// followedBy is noArguments for a command that has only the given subcommands.
func followedBy(subcommands string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return seeHelp(cmd, fmt.Errorf("%s is followed by %s, not %q", cmd.Name(), subcommands, args[0]))
	}
}

// The help lists subcommands in the order in which they are added, not by name.
func init() { cobra.EnableCommandSorting = false }

// addSubcommands adds all subcommands to root, grouped by task and in the order in which a new user needs them.
func addSubcommands(root *cobra.Command) {
	add := func(task string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: task, Title: task + ":"})
		for _, c := range commands {
			c.GroupID = task
		}
		root.AddCommand(commands...)
	}
	add("Run a group", upCommand(), serveCommand(), caCommand())
	add("Inspect a group", statusCommand(), configCommand(), topCommand(), cliCommand(), healthCommand(), reportCommand())
	add("Change a group", reloadCommand(), switchoverCommand(), removeCommand(), tokenCommand(), followCommand(), promoteCommand())
	add("Back up and repair", backupCommand(), compareCommand(), confirmCommand(), checkRDBCommand(), checkAOFCommand(), resetGroupIDCommand())
	add("Test and measure", drillCommand(), benchCommand(), checkServerCommand())
	add("Run a single component", nodeCommand(), sentinelCommand(), proxyCommand(), addressAgentCommand())
	const about = "About this program"
	add(about, versionCommand(), manCommand(), connectionTopic())
	root.SetHelpCommandGroupID(about)
}
