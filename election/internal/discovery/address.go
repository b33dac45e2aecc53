package discovery

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"time"

	"holdfast/conf"
)

// Addresses fills in the raft ID and addresses that the configuration leaves open. The ID is the
// address of the client port, so that a reinstalled machine takes the place of its predecessor. noPass says that
// the default user has no password.
func Addresses(cfg *conf.SentinelConfig, noPass bool) conf.Raft {
	r, port := cfg.Raft, cmp.Or(cfg.Port, cfg.TLS.Port)
	if cfg.TLS.Outgoing {
		port = cfg.TLS.Port
	}
	announced := cmp.Or(cfg.AnnouncePort, port)
	routed := routedHost(cfg.Monitors)
	host, raftPort := listenHost(cfg.BindAddrs(), routed), strconv.Itoa(announced+conf.RaftOffset)
	if cfg.Discovery.Protected && noPass {
		host = loopback
	}
	if r.Listen = cmp.Or(r.Listen, r.Advertise); r.Listen == "" {
		r.Listen = net.JoinHostPort(host, strconv.Itoa(port+conf.RaftOffset))
	} else {
		host, raftPort, _ = net.SplitHostPort(r.Listen)
	}
	if isWildcard(host) {
		host = routed
	}
	r.Advertise = cmp.Or(r.Advertise, net.JoinHostPort(cmp.Or(cfg.AnnounceIP, host), raftPort))
	host, _, _ = net.SplitHostPort(r.Advertise)
	r.ID = cmp.Or(r.ID, net.JoinHostPort(host, strconv.Itoa(announced)))
	return r
}

const loopback = "127.0.0.1"

// listenHost returns the bind address at which other sentinels are most likely to reach this one.
func listenHost(bind []conf.BindAddr, routed string) string {
	for _, suits := range []func(conf.BindAddr) bool{
		func(b conf.BindAddr) bool { return isWildcard(b.Host) || b.Host == routed },
		func(b conf.BindAddr) bool { return !isLoopback(b.Host) },
		func(b conf.BindAddr) bool { return !b.Optional },
	} {
		if i := slices.IndexFunc(bind, suits); i >= 0 {
			return bind[i].Host
		}
	}
	return loopback
}

// routedHost returns the address from which this machine reaches a master, which is also what Redis
// Sentinel announces. Without a route it returns the machine's first address.
func routedHost(monitors []conf.Monitor) string {
	for _, m := range monitors {
		if conn, err := net.DialTimeout("udp", m.Master, time.Second); err == nil { // looks up the route, and sends nothing
			defer conn.Close()
			return conn.LocalAddr().(*net.UDPAddr).IP.String()
		}
	}
	own, _ := conf.MachineAddrs() // on error only loopback remains
	for _, a := range own {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() {
			return n.IP.String()
		}
	}
	return loopback
}

// raftAddr returns the default raft address of the sentinel with the given client address.
func raftAddr(client string) string {
	host, port, _ := net.SplitHostPort(client)
	n, _ := strconv.Atoi(port)
	return net.JoinHostPort(host, strconv.Itoa(n+conf.RaftOffset))
}

func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
