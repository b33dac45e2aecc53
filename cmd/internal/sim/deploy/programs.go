package deploy

import (
	"context"
	"errors"
	"strings"
	"syscall"

	"holdfast/backend"
	"holdfast/conf"
	"holdfast/election"
	"holdfast/proxy"
)

// These functions assemble the components as the subcommands in cmd/holdfast do.

func (m *Machine) runNode(ctx context.Context) error {
	settings, err := conf.Load[conf.NodeConfig](m.Node.file(), nil)
	if err != nil {
		return err
	}
	m.torn = m.Torn(m.Node.Dir())
	n, err := backend.New(settings, m.Node.log())
	if err != nil {
		return err
	}
	m.node, m.nodeProcess = n, m.Node.Process()
	defer context.AfterFunc(ctx, func() { n.Signal(syscall.SIGTERM) })()
	err = n.Run(context.WithoutCancel(ctx))
	if !errors.Is(err, backend.ErrRestart) {
		return err
	}
	if ctx.Err() == nil {
		m.Node.exec()
	}
	return nil
}

func (m *Machine) runSentinel(ctx context.Context) error {
	m.sentinel, m.SentinelIsReady = nil, false
	settings, err := conf.Load[conf.SentinelConfig](m.Sentinel.file(), nil)
	if err != nil {
		return err
	}
	s, err := election.New(settings, m.Sentinel.log())
	if err != nil {
		return err
	}
	m.sentinel = any(s).(observedSentinel)
	s.OnReady(func() { m.SentinelIsReady = true })
	go m.sentinel.Observe(GroupName, m.group.seen.see, m.group.seen.seeEvent)
	return s.Run(ctx)
}

func (m *Machine) runProxy(ctx context.Context) error {
	file, log := m.Proxy.file(), m.Proxy.log()
	settings, err := conf.Load[conf.ProxyConfig](file, nil)
	if err != nil {
		return err
	}
	p, err := proxy.New(settings.Config(), log)
	if err != nil {
		return err
	}
	p.UseSettings(settings, func([]string) {}) // only a reload shows these warnings
	p.OnSentinels(func(addrs []string) {
		if err := conf.Rewrite(file, conf.Proxy, conf.Change{Key: "sentinels", Text: strings.Join(addrs, " ")}); err != nil {
			log.Warn(err.Error())
		}
	})
	p.SetMachine(m.Addr.String())
	p.UseAddressAgent(agent{m.Machine, &m.Released, &m.hiddenUntil})
	return p.Run(ctx)
}
