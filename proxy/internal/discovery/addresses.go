package discovery

import (
	"cmp"
	"context"
	"strconv"

	dial "holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// AnnouncedTopology returns the group with the addresses by which its members know each other. It is nil until a
// group is chosen, and for a cluster.
func (s *Source) AnnouncedTopology() *topology.Topology {
	return cmp.Or(s.fixed, s.group.known().Topology, s.group.redis.Nodes())
}

// Announced returns the addresses by which the sentinels know the nodes that the proxy dials at addrs.
func (s *Source) Announced(addrs ...string) (announced []string) {
	t := s.AnnouncedTopology()
	for _, addr := range addrs {
		announced = append(announced, s.addresses.Announced(t, addr))
	}
	return announced
}

// ControlAddr returns the address to dial for the control port of the Holdfast node that is dialed at addr.
func (s *Source) ControlAddr(addr string, port int) string {
	return s.addresses.OtherPort(s.Announced(addr)[0], strconv.Itoa(port))
}

// UserFor returns the name under which user logs in at the back end. Only a group knows protocol.GroupUser, and
// Redis would log each attempt.
func (s *Source) UserFor(user string) string {
	if user != protocol.GroupUser {
		return user
	}
	if t := s.watch.Current(); len(s.cfg.Sentinels) == 0 || t != nil && t.RedisTerm != 0 {
		return "default"
	}
	return user
}

// dialNode connects to a node and logs in as the proxy's own user.
func (s *Source) dialNode(ctx context.Context, addr string) (*dial.Conn, error) {
	c, err := dial.Dial(ctx, addr, dial.Options{User: s.UserFor(s.cfg.AuthUser), Password: s.cfg.AuthPass, TLS: s.tls})
	if err == nil && s.cfg.AuthUser != "" && s.cfg.AuthPass == "" { // Dial skips AUTH for an empty password
		if _, err = c.Do(ctx, "AUTH", s.cfg.AuthUser, ""); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, err
}
