package proxy

import (
	"slices"
	"strings"
	"sync"
)

// sentinelSet are the sentinels that a proxy listens to: those of its configuration, and all
// that these name. Sentinels can be replaced while the proxy runs. The rules:
//
//  1. A configured sentinel is always listened to. It may be known here by another address than
//     among the sentinels.
//  2. Any other is given up when its connection ends and no connected sentinel names it.
//  3. Configured sentinels are out of date when one is gone in the sense of rule 2. The list that
//     replaces them is what the connected ones name, once the proxy has reached a sentinel by an
//     address that it has from there: those addresses may be of a network of the sentinels' own.
type sentinelSet struct {
	mu       sync.Mutex
	all      map[string]*followedSentinel // by address
	reported string                       // the last list of replace
}

type followedSentinel struct {
	configured bool
	connected  bool
	names      []string // the group's sentinels, by its last word
}

// configure sets the sentinels of the configuration.
func (s *sentinelSet) configure(addrs []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = map[string]*followedSentinel{}
	for _, addr := range addrs {
		s.all[addr] = &followedSentinel{configured: true}
	}
}

// heard notes whom a connected sentinel names, and returns those that are new. A sentinel of an
// earlier release names nobody.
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

// lost notes that the connection to a sentinel has ended or could not be made, and reports
// whether it is to be given up.
func (s *sentinelSet) lost(addr string) (gone bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.all[addr]
	f.connected = false
	if f.configured || !s.isGone(addr) {
		return false
	}
	delete(s.all, addr)
	return true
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

// isGone reports whether a sentinel is not connected, and no connected one names it, though one
// names others. It needs mu.
func (s *sentinelSet) isGone(addr string) bool {
	named := s.named()
	return !s.all[addr].connected && len(named) > 0 && !slices.Contains(named, addr)
}

// named are the sentinels that the connected ones name, sorted.
func (s *sentinelSet) named() (all []string) {
	for _, f := range s.all {
		if f.connected {
			all = append(all, f.names...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// replacement returns the list that should replace the configured one; nil if that is up to date
// or was replaced already.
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
