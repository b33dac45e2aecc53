package discovery

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

// sentinelSet tracks the sentinels that a proxy follows: the configured ones, and all that these list as
// peers. Sentinels can be replaced while the proxy runs. The rules:
//
//  1. A configured sentinel is always followed. Its peers may know it by another address.
//  2. Any other sentinel is dropped when it is disconnected and no connected sentinel lists it.
//  3. The configuration is out of date when a configured sentinel is disconnected and no connected
//     sentinel lists it. The sentinels' peer list then replaces the configured list, but only after the
//     proxy has reached one of the learned addresses, because they could be on a network that is
//     private to the sentinels.
type sentinelSet struct {
	mu       sync.Mutex
	all      map[string]*followedSentinel // by address
	reported string                       // the last result of sentinelSet.replacement, joined by spaces
}

type followedSentinel struct {
	configured bool
	connected  bool
	names      []string // the peer addresses in this sentinel's latest report
}

// configure sets the sentinels of the configuration.
func (s *sentinelSet) configure(addrs []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[string]*followedSentinel{}
	}
	for _, addr := range addrs {
		s.all[addr] = &followedSentinel{configured: true}
	}
}

// inherit adds the sentinels that the old proxy process was using before a reload. It is called after
// configure.
func (s *sentinelSet) inherit(addrs []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, addr := range addrs {
		if s.all[addr] == nil {
			s.all[addr] = &followedSentinel{}
		}
	}
}

// addrs returns all sentinels, connected or not.
func (s *sentinelSet) addrs() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.all))
}

// heard records the peer addresses that a connected sentinel has listed, and returns those that were
// not known before. Sentinels of earlier releases list no peers.
func (s *sentinelSet) heard(from string, names []string) (fresh []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.all[from]
	f.connected, f.names = true, names
	for _, addr := range names {
		if s.all[addr] == nil {
			s.all[addr] = &followedSentinel{}
			fresh = append(fresh, addr)
		}
	}
	return fresh
}

// lost records that the connection to a sentinel has ended or could not be made. The sentinel is gone if its peers
// do not list it any more. The proxy should then stop reconnecting, unless the sentinel is configured.
func (s *sentinelSet) lost(addr string) (gone, configured bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.all[addr]
	f.connected = false
	gone = s.isGone(addr)
	if gone && !f.configured {
		delete(s.all, addr)
	}
	return gone, f.configured
}

// connected returns the sentinels that the proxy currently listens to.
func (s *sentinelSet) connected() (addrs []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for addr, f := range s.all {
		if f.connected {
			addrs = append(addrs, addr)
		}
	}
	slices.Sort(addrs)
	return addrs
}

// isGone reports whether the sentinel at addr has left the group: it is disconnected, and the
// connected sentinels list their peers but not addr. The caller must hold s.mu.
func (s *sentinelSet) isGone(addr string) bool {
	named := s.named()
	return !s.all[addr].connected && len(named) > 0 && !slices.Contains(named, addr)
}

// named returns the sorted peers of all connected sentinels.
func (s *sentinelSet) named() (all []string) {
	for _, f := range s.all {
		if f.connected {
			all = append(all, f.names...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// replacement returns the sentinel addresses that should replace those in the configuration. It
// returns nil if the configuration is up to date, or if it has already returned the same list.
func (s *sentinelSet) replacement() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	outdated, reached := false, false
	for addr, f := range s.all {
		outdated = outdated || f.configured && s.isGone(addr)
		reached = reached || !f.configured && f.connected
	}
	named := s.named()
	if text := strings.Join(named, " "); outdated && reached && text != s.reported {
		s.reported = text
		return named
	}
	return nil
}
