package proxy

import (
	"net/netip"

	"holdfast/conf"
	"holdfast/proxy/internal/floating"
)

// AddressAgent adds, announces and removes the floating address, for which a proxy lacks the privileges.
type AddressAgent = floating.Agent

// floatingClients returns nil without floating-address.
func floatingClients(cfg *conf.ProxyConfig) *floating.Clients {
	addr, err := netip.ParseAddr(cfg.FloatingAddress)
	if err != nil {
		return nil
	}
	return floating.NewClients(addr.Unmap())
}

// UseAddressAgent lets a proxy with floating-address hold that address. machine is the raft ID of the sentinel on the
// proxy's machine. It must be called before Run.
func (p *Proxy) UseAddressAgent(machine string, agent AddressAgent) {
	if p.floating == nil {
		return
	}
	p.keeper = floating.NewKeeper(floating.Options{
		Machine: machine, HoldTimeout: p.cfg.HoldTimeout, Agent: agent, Clients: p.floating, Loops: p.engine,
		Group: &p.watch, Nodes: &p.nodes, Confirm: p.monitor.Confirm, Tasks: p.tasks, Log: p.log,
	})
	p.report.Floating = p.keeper
}
