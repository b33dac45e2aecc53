package api

import (
	"context"
	"net"
	"strings"

	"holdfast/backend/netio/resolver"
)

// announcedHost returns the host that clients are told. With announce-hostnames off, that is the IP
// address of a host name. A name that cannot be resolved is returned unchanged.
func (s *Server) announcedHost(host string) string {
	if s.Settings.Config().AnnounceHostnames || net.ParseIP(host) != nil {
		return host
	}
	ctx, cancel := context.WithTimeout(context.Background(), PeerWait)
	defer cancel()
	addr, err := resolver.Default.Resolve(ctx, "tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return host
	}
	return addr.IP.String()
}

// announcedEvent applies announcedHost to +switch-master, from which clients take the master's address.
func (s *Server) announcedEvent(name, text string) string {
	words := strings.Fields(text) // group, old host, old port, new host, new port
	if name != "+switch-master" || len(words) != 5 {
		return text
	}
	words[1], words[3] = s.announcedHost(words[1]), s.announcedHost(words[3])
	return strings.Join(words, " ")
}
