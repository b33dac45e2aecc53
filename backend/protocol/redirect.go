package protocol

import "strings"

// CapRedirects is the capability of a node to take redirects among the addresses of NODES, and of a proxy to
// take them in a topology.
const CapRedirects = "redirects"

// Redirect says that the node with a host name has a new IP address. The sentinels send it to nodes and
// proxies, whose DNS answers may be out of date.
type Redirect struct {
	Host, To string
	From     []string // former IP addresses
}

// String encodes the redirect for NODES and for a topology: host=to,from….
func (r Redirect) String() string { return r.Host + "=" + r.To + "," + strings.Join(r.From, ",") }

// ParseRedirect reads an argument of NODES. ok is false if it is an ordinary address.
func ParseRedirect(arg string) (r Redirect, ok bool) {
	host, list, ok := strings.Cut(arg, "=")
	ips := strings.Split(list, ",")
	return Redirect{Host: host, To: ips[0], From: ips[1:]}, ok
}
