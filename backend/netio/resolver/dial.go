package resolver

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strings"
	"time"
)

// attemptDelay is how long an address may stay silent before the next one is tried as well (RFC 8305).
const attemptDelay = 250 * time.Millisecond

// Dial opens a TCP connection to addr (host:port) with d. ctx bounds the whole call.
func (r *Resolver) Dial(ctx context.Context, d *net.Dialer, addr string) (net.Conn, error) {
	host, port, ok := splitName(addr)
	if !ok {
		return d.DialContext(ctx, "tcp", addr)
	}
	l := r.refresh(host, 0)
	addresses := func() []string {
		ips, _ := l.best()
		return r.redirected(host, ips)
	}
	if err := l.await(ctx, host); err != nil && len(addresses()) == 0 {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	return connect(ctx, d, addresses, port)
}

// Resolve resolves an address to listen on. Like net.ResolveTCPAddr, it prefers IPv4.
func (r *Resolver) Resolve(ctx context.Context, network, addr string) (*net.TCPAddr, error) {
	host, port, ok := splitName(addr)
	if !ok {
		return net.ResolveTCPAddr(network, addr)
	}
	l := r.refresh(host, 0)
	if err := l.await(ctx, host); err != nil {
		return nil, err
	}
	ips, _ := l.best()
	i := slices.IndexFunc(ips, func(ip string) bool { return strings.Contains(ip, ":") == (network == "tcp6") })
	return net.ResolveTCPAddr(network, net.JoinHostPort(ips[max(i, 0)], port))
}

// await waits until there are addresses to dial.
func (l *lookup) await(ctx context.Context, host string) error {
	var graceOver <-chan time.Time
	if len(l.previous) > 0 {
		graceOver = time.After(answerGrace - time.Since(l.began))
	}
	select {
	case <-graceOver:
	case <-l.done:
		if len(l.ips) == 0 {
			return l.err
		}
	case <-ctx.Done():
		return &net.DNSError{Name: host, Err: "no answer from the name server yet", UnwrapErr: ctx.Err(), IsTimeout: true}
	}
	return nil
}

// attempt is the result of dialling one address.
type attempt struct {
	conn net.Conn
	err  error
}

// connect returns the first connection that opens, or the first error if none does. Addresses that the
// lookup finds in the meantime are tried too.
func connect(ctx context.Context, d *net.Dialer, addresses func() []string, port string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	results, running := make(chan attempt), 0
	defer func() {
		cancel()
		closeLosers(results, running)
	}()
	var tried []string
	var firstErr error
	for {
		ips := addresses()
		if i := slices.IndexFunc(ips, func(ip string) bool { return !slices.Contains(tried, ip) }); i >= 0 {
			tried = append(tried, ips[i])
			running++
			go func() {
				conn, err := d.DialContext(ctx, "tcp", net.JoinHostPort(ips[i], port))
				results <- attempt{conn, err}
			}()
		} else if running == 0 {
			return nil, firstErr
		}
		select {
		case a := <-results:
			if running--; a.err == nil {
				return a.conn, nil
			}
			firstErr = cmp.Or(firstErr, a.err)
		case <-time.After(attemptDelay):
		}
	}
}

// closeLosers waits for n cancelled attempts, and closes the connections that they opened.
func closeLosers(results <-chan attempt, n int) {
	for range n {
		if a := <-results; a.err == nil {
			a.conn.Close()
		}
	}
}
