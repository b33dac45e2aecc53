package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"holdfast/backend/netio"
	"holdfast/cmd/internal/addressagent"
	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/successor"
	"holdfast/conf"
	"holdfast/proxy"
)

// proxyComponent is a proxy that hands its clients to a new process on reload.
type proxyComponent struct {
	*proxy.Proxy
	log      *slog.Logger
	settings *conf.Settings[conf.ProxyConfig]
}

func (proxyComponent) Letter() byte { return 'P' }

func (p proxyComponent) Run(ctx context.Context) error {
	var watch sync.WaitGroup
	defer watch.Wait()
	watching, stop := context.WithCancel(ctx)
	defer stop()
	watch.Go(func() {
		if t := p.settings.Config().TLS; t.GroupCA != "" && t.GroupOptional && serve.AwaitStrict(watching, p.settings.File()) {
			p.RequireTLS()
		}
	})
	return successor.Run(ctx, proxyServer(p), p.log)
}

// proxyServer is a proxyComponent whose Run is the proxy's own.
type proxyServer proxyComponent

// Unapplied returns the changed directives that a new process cannot apply, because they concern this one, which
// stays as its parent.
func (p proxyServer) Unapplied() (restart, notes []string) {
	_ = p.settings.Reread(func(*conf.ProxyConfig, []conf.Pair, []string) error { return nil }) // the file may be for a newer release
	restart, notes = p.settings.Unapplied()
	return slices.DeleteFunc(restart, func(name string) bool {
		return name != "pidfile" && name != "daemonize" && name != "supervised"
	}), notes
}

func proxyCommand() *cobra.Command {
	return componentCommand("proxy", "Run a proxy: the endpoint for clients",
		`Proxy accepts connections from Redis clients, sends writes to the master and reads
to replicas, and holds requests during a failover.`,
		func(settings *conf.Settings[conf.ProxyConfig], log *slog.Logger) (component, error) {
			if settings.Config().FloatingAddress != "" && os.Getenv(serve.MachineEnv) == "" {
				return nil, errors.New("floating-address works only under holdfast serve, which moves the address: set it there, or remove it")
			}
			p, err := proxy.New(settings.Config(), log)
			if err == nil {
				p.UseSettings(settings, successor.Warn)
				applyScheduling(p, settings.Config().CPUScheduling, log)
				saving := new(conf.Retrier)
				p.OnSentinels(func(addrs []string) { saveSentinels(saving, settings, addrs, log) })
				if machine := os.Getenv(serve.MachineEnv); machine != "" { // its supervisor knows the sentinels
					p.SetMachine(machine)
					p.UseAddressAgent(addressagent.NewClient(os.Getenv(addressagent.SocketEnv)))
				} else {
					p.StoreSentinels(learnedFile(settings.Config(), settings.File()))
				}
			}
			if err != nil || !successor.Started() {
				return proxyComponent{p, log, settings}, err
			}
			previous, err := successor.Previous()
			if err == nil {
				p.TakeOver(previous)
			}
			return proxyComponent{p, log, settings}, err
		})
}

// applyScheduling applies cpu-scheduling. After a reload the process has inherited the policy of the first one.
func applyScheduling(p *proxy.Proxy, setting string, log *slog.Logger) {
	var err error
	if setting == "batch" {
		err = netio.Batch()
	} else if successor.Started() {
		err = netio.EndBatch()
	}
	if err != nil { // not fatal: a container may forbid it
		log.Warn(err.Error())
	}
	if setting == "adaptive" {
		p.UseScheduler(netio.NewScheduler(log))
	}
}

// learnedFile returns where a proxy with the given configuration file stores the sentinels that it learns, or "".
func learnedFile(cfg *conf.ProxyConfig, file string) string {
	switch {
	case cfg.Dir != "": // proxies may share it
		return filepath.Join(cfg.Dir, fmt.Sprintf("proxy-%d.sentinels", cmp.Or(cfg.Port, cfg.TLS.Port)))
	case file != "" && file != conf.Stdin:
		return file + ".sentinels"
	}
	return ""
}

// saveSentinels writes the current list of sentinels to the proxy's configuration file. Otherwise the file
// might list only removed sentinels at the next start.
func saveSentinels(saving *conf.Retrier, settings *conf.Settings[conf.ProxyConfig], addrs []string, log *slog.Logger) {
	file := settings.File()
	if file == "" || file == conf.Stdin {
		log.Warn("The list of sentinels has changed. This proxy has no configuration file: unless dir is set, start it with the new list of sentinels next time", "sentinels", strings.Join(addrs, " "))
		return
	}
	change := conf.Change{Key: "sentinels", Text: strings.Join(addrs, " ")}
	if err := saving.Do(context.Background(), func() error { return settings.RewriteFile(file, change) }); err != nil {
		log.Warn("Cannot write the new list of sentinels into the configuration file; free some space if the disk is full, or update the file by hand before this proxy is restarted", "sentinels", strings.Join(addrs, " "), "error", err)
	}
}
