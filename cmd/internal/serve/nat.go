package serve

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/internal/poll"
	"holdfast/conf"
)

// isForeign reports whether host is known to have no address of this machine.
func isForeign(ctx context.Context, host string) bool {
	own, err := conf.MachineAddrs()
	ips := resolve(ctx, host)
	return err == nil && len(ips) > 0 && !slices.ContainsFunc(ips, net.IP.IsLoopback) && !ips[0].IsUnspecified() && !isOwn(ctx, host, own)
}

// listenHosts returns the default of bind, and the host of the raft port.
func (p plan) listenHosts() (bind, raft string) {
	if p.address != "" || isLoopback(p.self) {
		host := cmp.Or(p.address, p.self)
		return host, host
	}
	raft = "0.0.0.0"
	given := (&conf.Common{Bind: strings.Fields(p.settings.Value(conf.Sentinel, "bind"))}).BindAddrs()
	if given = slices.DeleteFunc(given, func(b conf.BindAddr) bool { return b.Optional || isLoopback(b.Host) }); p.outer != "" && len(given) > 0 {
		raft = given[0].Host
	}
	return "* -::*", raft
}

// adminHost returns the host of the admin ports. It is a loopback address, because those ports have no password.
func (p plan) adminHost() string {
	if host := cmp.Or(p.address, p.self); isLoopback(host) {
		return host
	}
	return "127.0.0.1"
}

// reportOuterAddress warns until the machine reaches itself at its outer address, as its components must. Not every
// NAT allows that. It is no reason to exit, because the forwarding may be set up later.
func (m *machine) reportOuterAddress(ctx context.Context) {
	p := m.plan
	for wait := 3 * time.Second; p.outer != "" && poll.Sleep(ctx, wait) && isClosed(p.addr(p.outer, sentinelPort)); wait = time.Minute {
		m.log.Warn("This machine cannot reach itself at its outer address, so its components cannot work together. Forward all ports, also for connections from inside (hairpin NAT), "+
			"or set announce-ip without address and add that IP address to the interface lo", "address", p.addr(p.outer, sentinelPort))
	}
}
