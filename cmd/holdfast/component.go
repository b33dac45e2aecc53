package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"

	"holdfast/backend/netio/systemd"
	"holdfast/cmd/internal/successor"
	supervisor "holdfast/cmd/internal/supervise"
	"holdfast/conf"
	"holdfast/election"
)

// component is a node, a sentinel or a proxy. Run serves until ctx is canceled or a fatal error occurs.
type component interface {
	Run(ctx context.Context) error
	OnReady(f func()) // registers f to be called when serving starts; call it before Run
	Letter() byte     // returns the letter that shows the role in Redis-style log lines, such as M for master
}

// assembler creates a component from its settings.
type assembler[C conf.Config] func(settings *conf.Settings[C], log *slog.Logger) (component, error)

// componentCommand returns the subcommand that runs a node, sentinel or proxy. Its flags are
// configuration directives, which package conf parses instead of cobra.
func componentCommand[C conf.Config](name, short, long string, assemble assembler[C]) *cobra.Command {
	return &cobra.Command{
		Use:   name + " [FILE] [--KEY VALUE …]",
		Short: short,
		Long: long + `

A FILE whose name ends in .toml is read as TOML, any other in Redis's syntax; - reads
standard input. Every directive is also a flag, followed by its value. Flags override
the file. With --check, the command only checks this configuration.`,
		DisableFlagParsing:    true,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     completeDirectives(name),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && (args[0] == "-v" || args[0] == "--version") {
				fmt.Fprintln(cmd.OutOrStdout(), redisVersionLine())
				return nil
			}
			// --check precedes --help, so that a caller can pass both: an earlier release then starts nothing.
			if slices.Contains(args, "--check") {
				return checkSettings[C](slices.DeleteFunc(args, func(arg string) bool { return arg == "--check" || arg == "--help" }))
			}
			if wantsHelp(args) {
				defer printDirectives(cmd.OutOrStdout(), name)
				return cmd.Help()
			}
			err := runComponent(cmd.Context(), args, assemble)
			if err != nil {
				successor.Fail(err)
			}
			if errors.Is(err, election.ErrRemoved) {
				return exitForGood(err)
			}
			if errors.Is(err, conf.ErrDamaged) && name != "node" { // a node exits as Redis does
				printFatal(err.Error())
				return exitStatus(supervisor.ExitDamaged)
			}
			return err
		},
	}
}

// componentOf maps the name of a subcommand to the component that it runs.
var componentOf = map[string]conf.Part{"node": conf.Node, "sentinel": conf.Sentinel, "proxy": conf.Proxy}

// directivesOf returns the directives of the named component, except hidden ones and those without effect.
func directivesOf(name string) []*conf.Directive {
	return slices.DeleteFunc(conf.Directives(componentOf[name]), func(d *conf.Directive) bool { return d.Inert != "" || d.Has(conf.Hidden) })
}

// flagOf returns the flag that sets d. For a monitor directive, the flag includes the name of the group.
func flagOf(d *conf.Directive, group string) string {
	return "--" + strings.Replace(d.Name, "monitor.", "monitor."+group+".", 1)
}

// printDirectives lists the directives of a component.
func printDirectives(w io.Writer, name string) {
	fmt.Fprintln(w, "\nDirectives, with their defaults:")
	for _, d := range directivesOf(name) {
		fmt.Fprintf(w, "  %s %q\n      %s\n", flagOf(d, "NAME"), d.Default, d.Doc)
	}
}

// runComponent loads the configuration, then creates and runs the component.
func runComponent[C conf.Config](ctx context.Context, args []string, assemble assembler[C]) error {
	file, flags := conf.SplitFlags(args)
	if file == conf.Stdin && successor.Started() {
		return errors.New("a reload needs a configuration file: standard input cannot be read again")
	}
	settings, err := conf.Load[C](file, flags)
	if err != nil {
		return err
	}
	cfg := common(settings)
	if cfg.Daemonize && !systemd.Supervises(cfg.Supervised) && !successor.Started() && !isDaemon() {
		if file == "-" {
			return errors.New("daemonize needs a configuration file: the background process cannot read standard input again")
		}
		return daemonize()
	}
	settings, notes, err := prepare(settings, file, flags)
	if err != nil {
		return err
	}
	cfg = common(settings)
	var running atomic.Pointer[component]
	log, queue, err := openLog(cfg, letterOf(&running), func() string { return common(settings).LogLevel })
	if err != nil {
		return err
	}
	defer queue.Flush()
	slog.SetDefault(log)
	removePid, err := writePid(cfg.PidFile)
	if err != nil {
		log.Warn("Failed to write PID file: " + err.Error())
	}
	defer removePid()
	for _, note := range notes {
		log.Warn(note)
	}
	p, err := assemble(settings, log)
	if err != nil {
		log.Error(err.Error()) // also log the error, because a daemon's standard error is discarded
		return err
	}
	running.Store(&p)
	defer logCrashes(log, queue.Flush)()
	markPassword(settings, log)
	return runAssembled(ctx, p, cfg.Supervised, log, func() { markPassword(settings, log) })
}

// runAssembled runs p, forwards signals and reload requests to it, and logs why it stopped.
func runAssembled(ctx context.Context, p component, supervised string, log *slog.Logger, reloaded func()) error {
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) // SIGHUP is ignored only until the reload handler is installed
	if s, ok := p.(signalled); ok {
		defer relaySignals(s)()
		if ctx.Err() != nil { // a stop signal arrived before relaySignals started, so the component has missed it; exit now
			return nil
		}
		ctx = context.WithoutCancel(ctx)
	}
	if r, ok := p.(reloader); ok {
		defer relayReloads(r, log, reloaded)()
	}
	stopping := supervise(p, supervised, log)
	defer stopping()
	defer context.AfterFunc(ctx, stopping)() // tell systemd when the shutdown begins. This never fires for a node, which may refuse to stop and would then be killed by systemd
	err := p.Run(ctx)
	if err != nil {
		log.Error(err.Error())
	} else {
		log.Warn("Holdfast is now ready to exit, bye bye...")
	}
	return err
}

// signalled is a component that handles SIGINT and SIGTERM itself.
type signalled interface{ Signal(os.Signal) }

// relaySignals forwards SIGINT and SIGTERM to s until stop is called.
func relaySignals(s signalled) (stop func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		for sig := range signals {
			s.Signal(sig)
		}
	}()
	return func() {
		signal.Stop(signals)
		close(signals)
	}
}

// letterOf returns a function that returns the running component's role letter for log lines. The
// letter is 'C' until the component has been created.
func letterOf(running *atomic.Pointer[component]) func() byte {
	return func() byte {
		if p := running.Load(); p != nil {
			return (*p).Letter()
		}
		return 'C'
	}
}

// common returns the current values of the settings that all components share.
func common[C conf.Config](s *conf.Settings[C]) *conf.Common {
	switch c := any(s.Config()).(type) {
	case *conf.NodeConfig:
		return &c.Common
	case *conf.SentinelConfig:
		return &c.Common
	case *conf.ProxyConfig:
		return &c.Common
	}
	panic("unknown configuration type")
}

// writePid writes the process id, and returns a function that removes the file.
func writePid(file string) (remove func(), err error) {
	if file == "" || successor.Started() { // after a reload the file keeps the PID of the parent process
		return func() {}, nil
	}
	if err := os.WriteFile(file, []byte(strconv.Itoa(os.Getpid())+"\n"), 0o644); err != nil {
		return func() {}, err
	}
	return func() { os.Remove(file) }, nil
}

// daemonMark is the environment variable that marks the background process. It is not a flag, because CONFIG
// REWRITE would write a flag to the configuration file.
const daemonMark = "HOLDFAST_DAEMON"

// isDaemon reports whether daemonize started this process. It clears the mark so that child processes do not
// inherit it; only the first call can return true.
func isDaemon() bool {
	defer os.Unsetenv(daemonMark)
	return os.Getenv(daemonMark) != ""
}

// daemonize starts this program again in a new session without a terminal. The caller then exits.
func daemonize() error {
	program, err := successor.Program()
	if err != nil {
		return err
	}
	cmd := exec.Command(program, os.Args[1:]...)
	cmd.Env = append(os.Environ(), daemonMark+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("daemonize: %w", err)
	}
	return cmd.Process.Release()
}
