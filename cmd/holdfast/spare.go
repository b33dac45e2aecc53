package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"holdfast/cmd/internal/poll"
)

// unreadyLimit is how long a component must be unready to count as broken. It outlasts an election, and the time
// that a network policy takes to admit a new pod.
const unreadyLimit = 10 * time.Second

// awaitSpare waits until stopping the component at the admin address addr harms nothing: the others that have one of
// the DNS names are ready, or for the given time it is unready itself or the group is gone. The first name is the whole
// group's. A pod that cannot be scheduled is missing from it, so further names say which members must exist.
func awaitSpare(ctx context.Context, addr string, names []string, limit time.Duration) error {
	lastNeeded := time.Now()
	return poll.Until(ctx, 500*time.Millisecond, func() error {
		missing := othersReady(ctx, addr, names)
		dns, _ := errors.AsType[*net.DNSError](missing)
		if gone := dns != nil && dns.IsNotFound && dns.Name == names[0]; !gone && readyInTime(ctx, addr) == nil {
			lastNeeded = time.Now()
		}
		if missing == nil || ctx.Err() == nil && time.Since(lastNeeded) > limit {
			return nil
		}
		return fmt.Errorf("%s must not stop now: %w", addr, missing)
	})
}

func othersReady(ctx context.Context, addr string, names []string) error {
	host, port, _ := net.SplitHostPort(addr) // the caller has joined them
	if host == "127.0.0.1" {
		host, _ = os.Hostname() // an empty name fails the lookup
	}
	seen, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		return err
	}
	for _, name := range names {
		ips, err := net.DefaultResolver.LookupHost(ctx, name)
		if err != nil {
			return err
		}
		for _, ip := range slices.DeleteFunc(ips, func(ip string) bool { return slices.Contains(seen, ip) }) {
			if err := readyInTime(ctx, net.JoinHostPort(ip, port)); err != nil {
				return err
			}
			seen = append(seen, ip)
		}
	}
	return nil
}

func readyInTime(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return ready(ctx, addr)
}
