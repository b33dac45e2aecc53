package proxy

import (
	"crypto/tls"
	"net/netip"
	"slices"

	"holdfast/backend/netio"
	"holdfast/conf"
	"holdfast/proxy/internal/floating"
)

func listenAddrs(cfg *conf.ProxyConfig) []string {
	var all []string
	binds := slices.DeleteFunc(cfg.BindAddrs(), func(b conf.BindAddr) bool { return b.Optional && !canListen(b.Join(0)) })
	for _, bind := range withFloating(binds, cfg.FloatingAddress) {
		if cfg.Port != 0 {
			all = append(all, "tcp://"+bind.Join(cfg.Port))
		}
		if cfg.TLS.Port != 0 {
			all = append(all, "tls://"+bind.Join(cfg.TLS.Port))
		}
	}
	if cfg.UnixSocket != "" {
		all = append(all, "unix://"+cfg.UnixSocket)
	}
	return all
}

// admitsAnyHost reports whether the proxy itself asks other hosts for neither a password nor a certificate.
func admitsAnyHost(cfg *conf.ProxyConfig) bool {
	return !cfg.ProtectedMode && cfg.RequirePass == "" && !cfg.PasswordRequired() &&
		(cfg.Port != 0 || cfg.TLS.Port != 0 && cfg.TLS.AuthClients != "yes") &&
		slices.ContainsFunc(withFloating(cfg.BindAddrs(), cfg.FloatingAddress), conf.BindAddr.IsRemote)
}

// withFloating adds the floating address, if there is one, unless the wildcard of its family includes it.
func withFloating(binds []conf.BindAddr, address string) []conf.BindAddr {
	addr, err := netip.ParseAddr(address)
	includes := func(b conf.BindAddr) bool {
		host, _ := netip.ParseAddr(b.Host)
		return host.IsUnspecified() && host.Is4() == addr.Is4()
	}
	if err != nil || slices.ContainsFunc(binds, includes) {
		return binds
	}
	return append(binds, conf.BindAddr{Host: address})
}

// UseAddressAgent lets a proxy with floating-address hold that address, through an agent that has the privileges. It
// must be called between SetMachine and Run.
func (p *Proxy) UseAddressAgent(agent floating.Agent) {
	if p.floating != nil {
		p.keeper = floating.NewKeeper(floating.Options{
			Machine: p.source.Member.Machine, HoldTimeout: p.cfg.HoldTimeout, Agent: agent, Clients: p.floating, Grants: p.engine.Grants(), Loops: p.engine,
			Group: &p.watch, Nodes: &p.nodes, Confirm: p.monitor.Confirm, Tasks: p.tasks, Log: p.log,
			Routed: p.cfg.FloatingAddressHook != "", SuspectMaster: p.monitor.SuspectMaster, TLSFault: p.certificates.PortFault,
			Ports:  slices.DeleteFunc([]uint16{uint16(p.cfg.Port), uint16(p.cfg.TLS.Port)}, func(port uint16) bool { return port == 0 }),
			HostAt: func(own netip.Addr) string { return hostAt(p.cfg.BindAddrs(), own) },
		})
	}
}

// hostAt returns own if binds include it, or else another of them that other machines may reach, or "".
func hostAt(binds []conf.BindAddr, own netip.Addr) (other string) {
	for _, b := range binds {
		switch host, _ := netip.ParseAddr(b.Host); {
		case own.IsGlobalUnicast() && (host == own || host.IsUnspecified() && host.Is4() == own.Is4()):
			return own.String()
		case !b.Optional && !host.IsUnspecified() && !host.IsLoopback() && b.Host != "localhost":
			other = b.Host
		}
	}
	return other
}

// canListen reports whether this machine has the address.
func canListen(addr string) bool {
	ln, err := netio.ListenTCP(addr, 0) // on a kernel without IPv6, net.Listen would take :: for 0.0.0.0
	if err != nil {
		return false
	}
	ln.Close()
	return true
}

// loadTLS reads the certificates for the listener, and for connections to nodes and sentinels.
func (p *Proxy) loadTLS() (err error) {
	p.tls.Store(p.cfg.TLSNaming(p.cfg.FloatingAddress))
	settings := p.tls.Load
	if p.certificates.Group, err = netio.NewGroupTLS(settings, p.log); err != nil {
		return err
	}
	p.nodes.TLS = p.certificates.Group.Links()
	if p.member != nil {
		p.nodes.TLS = p.member.TLS()
	}
	if p.cfg.TLS.Port != 0 {
		if p.serverTLS, err = p.certificates.Server(settings, false); err != nil {
			return err
		}
	}
	if p.cfg.TLS.Outgoing {
		p.nodes.TLS, err = p.certificates.Client(settings)
	}
	return err
}

// RequireTLS turns tls-group-optional off. Unlike a reload, it keeps the clients that use TLS connected.
func (p *Proxy) RequireTLS() {
	strict := *p.tls.Load()
	strict.GroupOptional = false
	p.tls.Store(&strict)
	p.log.Info("The proxy no longer connects to nodes and sentinels without TLS")
}

// listenerTLS is the configuration for clients of tls-port.
func (p *Proxy) listenerTLS() *tls.Config { return p.serverTLS }
