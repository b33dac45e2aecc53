package proxysession

import (
	"net"
	"slices"

	"holdfast/conf"
)

// Scope says which clients may leave for another proxy, and are therefore protected by the balanced session.
type Scope int

// The scopes.
const (
	NoClients Scope = iota
	// RemoteClients are those of other hosts, outside the floating address. They are protected only while the sentinels
	// know another proxy.
	RemoteClients
	AllClients
)

// ScopeOf interprets load-balanced. A token's proxy runs beside its application, whose containers would look like other
// hosts.
func ScopeOf(cfg *conf.ProxyConfig) Scope {
	hasGroup := len(cfg.Sentinels) > 0 && cfg.SentinelKind != "redis"
	switch {
	case cfg.LoadBalanced == "yes":
		return AllClients
	case cfg.LoadBalanced == "no", cfg.Join != "", !hasGroup, !slices.ContainsFunc(cfg.BindAddrs(), conf.BindAddr.IsRemote):
		return NoClients
	}
	return RemoteClients
}

// Conn is a client's connection.
type Conn interface {
	LocalAddr() net.Addr
	RemoteAddr() net.Addr
}

// Includes reports whether the client of conn is in the scope. The floating address has a fence of its own.
func (s Scope) Includes(conn Conn, atFloatingAddress bool) bool {
	if s == RemoteClients {
		return !atFloatingAddress && !isLocal(conn)
	}
	return s == AllClients
}

func isLocal(conn Conn) bool {
	from, _ := conn.RemoteAddr().(*net.TCPAddr)
	to, _ := conn.LocalAddr().(*net.TCPAddr)
	if from == nil || to == nil { // a Unix socket
		return true
	}
	return from.IP.IsLoopback() || from.IP.Equal(to.IP)
}
