// Package memnet provides an in-memory raft network for tests.
package memnet

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"
)

// Network implements consensus.Network. Any two members can be cut off from each other. G is
// consensus.Greeting, which this package cannot import, because the tests of consensus import this one.
type Network[G any] struct {
	mu      sync.Mutex
	members map[raft.ServerAddress]*Transport
	greets  map[raft.ServerAddress]func() G
	cut     map[[2]raft.ServerAddress]bool
}

// New returns a network without members.
func New[G any]() *Network[G] {
	return &Network[G]{members: map[raft.ServerAddress]*Transport{}, greets: map[raft.ServerAddress]func() G{}, cut: map[[2]raft.ServerAddress]bool{}}
}

// Join implements consensus.Network.
func (w *Network[G]) Join(ctx context.Context, addr raft.ServerAddress, greeting func() G) raft.Transport {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := &Transport{ctx: ctx, addr: addr, requests: make(chan raft.RPC, backlog), route: w.route}
	w.members[addr], w.greets[addr] = t, greeting
	return t
}

// Greet implements consensus.Network.
func (w *Network[G]) Greet(addr string) (g G) {
	w.mu.Lock()
	greeting := w.greets[raft.ServerAddress(addr)]
	w.mu.Unlock()
	if greeting != nil {
		g = greeting()
	}
	return g
}

// Cut drops everything between two members.
func (w *Network[G]) Cut(a, b string) { w.set(a, b, true) }

// Heal undoes Cut.
func (w *Network[G]) Heal(a, b string) { w.set(a, b, false) }

func (w *Network[G]) set(a, b string, cut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cut[[2]raft.ServerAddress{raft.ServerAddress(a), raft.ServerAddress(b)}] = cut
	w.cut[[2]raft.ServerAddress{raft.ServerAddress(b), raft.ServerAddress(a)}] = cut
}

// route returns the transport that one member reaches at an address, or nil.
func (w *Network[G]) route(from, to raft.ServerAddress) *Transport {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cut[[2]raft.ServerAddress{from, to}] {
		return nil
	}
	return w.members[to]
}
