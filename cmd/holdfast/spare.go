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

// awaitSpare waits until stopping the component at the admin address addr harms nothing: its peers are ready, it
// is broken itself, or the group has been removed. The DNS name peers lists the group's addresses. A pod that cannot be
// scheduled has none, so there must be count others.
func awaitSpare(ctx context.Context, addr, peers string, count int) error {
	lastNeeded := time.Now()
	return poll.Until(ctx, 500*time.Millisecond, func() error {
		missing := peersReady(ctx, addr, peers, count)
		if dns, ok := errors.AsType[*net.DNSError](missing); !(ok && dns.IsNotFound) && readyInTime(ctx, addr) == nil {
			lastNeeded = time.Now()
		}
		if missing == nil || time.Since(lastNeeded) > unreadyLimit {
			return nil
		}
		return fmt.Errorf("%s must not stop now: %w", addr, missing)
	})
}

func peersReady(ctx context.Context, addr, peers string, count int) error {
	host, port, _ := net.SplitHostPort(addr) // the caller has joined them
	if host == "127.0.0.1" {
		host, _ = os.Hostname() // an empty name fails the lookup
	}
	own, ownErr := net.DefaultResolver.LookupHost(ctx, host)
	others, err := net.DefaultResolver.LookupHost(ctx, peers)
	if err := errors.Join(ownErr, err); err != nil {
		return err
	}
	others = slices.DeleteFunc(others, func(ip string) bool { return slices.Contains(own, ip) })
	if len(others) < count {
		return fmt.Errorf("%s has only %d of %d other addresses", peers, len(others), count)
	}
	for _, ip := range others {
		err = errors.Join(err, readyInTime(ctx, net.JoinHostPort(ip, port)))
	}
	return err
}

func readyInTime(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return ready(ctx, addr)
}
