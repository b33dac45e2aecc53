package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/protocol"
)

// A proxy sends no snapshots, so the client fetches them from a node. TLS may be on at only one of the two.
//
//  1. The proxy says whether the nodes use TLS. That answer is as trustworthy as the connection that the
//     user asked for. A failed handshake is not, because anybody on the path can cause it, so it never
//     leads to a plain connection.
//  2. The client goes from TLS to a plain connection only within a private or directly attached network.
//     There the proxy itself sends the logins and the data to the nodes unencrypted.
//  3. The client says so whenever it changes the transport.

// sync requests a snapshot and the replication stream from the server or, if that is a proxy, from a node.
func (c *Client) sync(ctx context.Context, wants []string) (*master, error) {
	m, err := c.opts.sync(ctx, wants)
	if err != nil || !strings.Contains(m.refused, protocol.PhraseNotByProxy) {
		return m, err
	}
	m.Close()
	node := c.opts
	if node.Addr, err = c.newestReplica(ctx); err != nil {
		return nil, err
	}
	fmt.Fprintf(c.errs, "%s is a proxy; fetching the snapshot from its replica %s\n", c.opts.Addr, node.Addr)
	v, _ := c.conn.Do(ctx, "CONFIG", "GET", "tls-replication")
	nodesUseTLS := v.Pairs()["tls-replication"].Text
	if v, _ = c.conn.Do(ctx, "CONFIG", "GET", "tls-group-*"); v.Pairs()["tls-group-ca"].Text != "" && node.NodeTLS != nil {
		if cfg, err := node.NodeTLS(true); err != nil {
			return nil, err
		} else if cfg != nil {
			node.TLS, nodesUseTLS = cfg, "yes"
		} else if v.Pairs()["tls-group-optional"].Text != "yes" {
			return nil, errors.New("the nodes admit only components of their group: run the command on one of its machines, " +
				"or give --tls-group-ca, with --tls=false if the proxy's port is plain")
		}
	}
	if err := c.adaptTLS(ctx, &node, nodesUseTLS); err != nil {
		return nil, err
	}
	if m, err = node.sync(ctx, wants); err != nil && nodesUseTLS == "" {
		return nil, fmt.Errorf("%w. If only one of proxy and nodes uses TLS, allow the user CONFIG GET, or connect to the node directly", err)
	}
	return m, err
}

// newestReplica returns the address of the replica with the highest acknowledged offset, because that
// replica has every acknowledged write.
func (c *Client) newestReplica(ctx context.Context) (addr string, err error) {
	if err := c.connect(ctx); err != nil {
		return "", err
	}
	v, err := c.conn.Do(ctx, "ROLE") // the reply is ["master", offset, [[host, port, offset], …]]
	if err != nil {
		return "", err
	}
	most := int64(-1)
	for _, replica := range v.Elems[min(2, len(v.Elems)):] {
		for _, r := range replica.Elems {
			if words := r.Strings(); len(words) == 3 {
				if offset, err := strconv.ParseInt(words[2], 10, 64); err == nil && offset > most {
					addr, most = net.JoinHostPort(words[0], words[1]), offset
				}
			}
		}
	}
	if most < 0 {
		return "", fmt.Errorf("%s is a proxy, and its master has no replica available: connect to a node directly (default port 6379)", c.opts.Addr)
	}
	return addr, nil
}

// adaptTLS changes node to the transport that the nodes use. nodesUseTLS is their tls-replication, if known.
func (c *Client) adaptTLS(ctx context.Context, node *Options, nodesUseTLS string) (err error) {
	switch {
	case nodesUseTLS == "yes" && node.TLS == nil && node.NodeTLS != nil:
		fmt.Fprintln(c.errs, "The nodes use TLS; connecting with --cacert, --cert and --key")
		node.TLS, err = node.NodeTLS(false)
	case nodesUseTLS == "no" && node.TLS != nil:
		nearby, err := nearbyAddress(ctx, node.Addr)
		if err != nil {
			return fmt.Errorf("the node %s does not use TLS, and %w. Run the command on a machine of the group, "+
				"or connect to the node without --tls if the network can be trusted with the password and the data", node.Addr, err)
		}
		fmt.Fprintf(c.errs, "Warning: the nodes do not use TLS (tls-replication no), so the login and the data travel "+
			"unencrypted between %s and this machine, as they do between the proxy and the nodes\n", node.Addr)
		node.Addr, node.TLS = nearby, nil
	}
	return err
}

// nearbyAddress resolves host:port to an address in a private or directly attached network.
func nearbyAddress(ctx context.Context, addr string) (string, error) {
	host, port, _ := net.SplitHostPort(addr)
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return "", err
	}
	attached, _ := net.InterfaceAddrs() // without them, private addresses still qualify
	ips = slices.DeleteFunc(ips, func(ip netip.Addr) bool { return !isNearby(ip.Unmap(), attached) })
	if len(ips) == 0 {
		return "", errors.New("it is outside the private networks and those of this machine")
	}
	first := max(slices.IndexFunc(ips, func(ip netip.Addr) bool { return ip.Unmap().Is4() }), 0) // as net.Dial prefers for localhost
	return net.JoinHostPort(ips[first].Unmap().String(), port), nil
}

// sharedAddresses is the range of RFC 6598, which overlay networks and some Kubernetes clusters use.
var sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")

func isNearby(ip netip.Addr, attached []net.Addr) bool {
	return ip.IsLoopback() || ip.IsPrivate() || sharedAddresses.Contains(ip) || slices.ContainsFunc(attached, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.Contains(ip.AsSlice())
	})
}
