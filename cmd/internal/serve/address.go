package serve

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// The ports of every machine, before port-offset is added.
const (
	nodePort          = 6379
	proxyPort         = 6380
	proxyTLSPort      = 6381
	metricsPort       = 9120
	proxyAdminPort    = 9121
	nodeAdminPort     = 9131
	sentinelAdminPort = 9141
	sentinelPort      = 26379
	raftPort          = 27379

	maxPortOffset = 65535 - raftPort
)

func (o *options) port(base int) string { return strconv.Itoa(base + o.portOffset) }

func (o *options) addr(host string, base int) string { return net.JoinHostPort(host, o.port(base)) }

func (o *options) addrs(hosts []string, base int) (all []string) {
	for _, host := range hosts {
		all = append(all, o.addr(host, base))
	}
	return all
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

func without(hosts []string, host string) []string {
	return slices.DeleteFunc(slices.Clone(hosts), func(h string) bool { return h == host })
}

// list formats hosts as --peers takes them. Equal sets give equal strings.
func list(hosts []string) string { return strings.Join(slices.Sorted(slices.Values(hosts)), ",") }

// findSelf returns the host by which the other machines know this one.
func (o *options) findSelf(ctx context.Context) (string, error) {
	if o.outer != "" {
		return o.outer, nil
	}
	if o.address != "" {
		return o.address, o.checkAddress(ctx)
	}
	own, err := conf.MachineAddrs()
	if err != nil {
		return "", fmt.Errorf("cannot list this machine's addresses: %w; name it with --address", err)
	}
	own = slices.DeleteFunc(own, func(a net.Addr) bool { n, ok := a.(*net.IPNet); return ok && n.IP.Equal(o.floating()) })
	found := without(view.All(o.peers, func(host string) string {
		if isOwn(ctx, host, own) {
			return host
		}
		return ""
	}), "")
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return "", fmt.Errorf("several peers are addresses of this machine (%s): choose one with --address", list(found))
	case len(o.join) > 0:
		return sourceAddress(o.addr(o.join[0], sentinelPort))
	}
	return "", fmt.Errorf("none of the peers %s is an address of this machine %v: correct --peers, name this machine with --address (behind NAT, --announce-ip), or add it to a running group with --join", list(o.peers), own)
}

// checkAddress refuses a name that would bind the components to loopback although other machines must
// reach them. Debian's /etc/hosts gives a machine's own name such an address.
func (o *options) checkAddress(ctx context.Context) error {
	if net.ParseIP(o.address) != nil {
		return nil
	}
	routable := func(ip net.IP) bool { return !ip.IsLoopback() }
	own := resolve(ctx, o.address)
	if len(own) == 0 || slices.ContainsFunc(own, routable) {
		return nil
	}
	for _, host := range slices.Concat(o.peers, o.join) {
		if slices.ContainsFunc(resolve(ctx, host), routable) {
			return fmt.Errorf("--address %s resolves to %s here, which %s cannot reach: correct /etc/hosts, or omit --address to listen on all addresses", o.address, own[0], host)
		}
	}
	return nil
}

// isOwn reports whether host has one of the addresses in own. A name that resolves to any loopback
// address counts too, because Debian maps a machine's own name to 127.0.1.1.
func isOwn(ctx context.Context, host string, own []net.Addr) bool {
	return slices.ContainsFunc(resolve(ctx, host), func(ip net.IP) bool {
		return ip.IsLoopback() && net.ParseIP(host) == nil ||
			slices.ContainsFunc(own, func(a net.Addr) bool { n, ok := a.(*net.IPNet); return ok && n.IP.Equal(ip) })
	})
}

const resolveWait = 5 * time.Second

// resolve returns the addresses of host, or none if the lookup fails: the name of a machine that has not
// started may not exist yet.
func resolve(ctx context.Context, host string) []net.IP {
	ctx, cancel := context.WithTimeout(ctx, resolveWait)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host)
	return ips
}

// sourceAddress returns the local address of the route to addr. It sends no packet.
func sourceAddress(addr string) (string, error) {
	conn, err := net.DialTimeout("udp", addr, resolveWait)
	if err != nil {
		return "", fmt.Errorf("cannot find this machine's address: %w; check --join, or name this machine with --address", err)
	}
	defer conn.Close()
	return hostOf(conn.LocalAddr().String()), nil
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
