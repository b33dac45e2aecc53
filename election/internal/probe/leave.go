package probe

import (
	"errors"
	"net"
	"slices"
)

// errMoved closes a connection to a former address of the node.
var errMoved = errors.New("probe: the node has a new IP address, so the sentinel reconnects to it")

// Leave makes the probe reconnect if its connection leads to one of these IP addresses.
func (p *Probe) Leave(ips []string) {
	p.formerIPs.Store(&ips)
	select {
	case p.tuningChanged <- struct{}{}:
	default:
	}
}

// mustLeave reports, once for each call of Leave, whether the connection leads to a former address.
func (p *Probe) mustLeave() bool {
	ips := p.formerIPs.Swap(nil)
	return ips != nil && slices.Contains(*ips, p.resolved())
}

// resolved returns the IP address at the other end of the connection, or "" if the node has no host name.
func (p *Probe) resolved() string {
	if host, _, _ := net.SplitHostPort(p.opt.Addr); net.ParseIP(host) != nil {
		return ""
	}
	return p.conn.RemoteHost()
}
