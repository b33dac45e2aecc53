package discovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	dial "holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// ReportSentinels adds a notice for each unreachable sentinel. One reachable sentinel is enough to follow
// a failover.
func (s *Source) ReportSentinels(cs *protocol.Conditions) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := slices.Concat(s.cfg.Sentinels, slices.Collect(maps.Keys(s.leaderless)))
	slices.Sort(known)
	for _, addr := range slices.Compact(known) {
		if s.failures[addr].Why != "" {
			cs.Noticef("sentinel-unreachable", "cannot get the topology "+protocol.PhraseSentinel+"check that it is running and reachable", addr)
			cs.About(addr)
		}
	}
}

// SetError records why a sentinel or node is unreachable, or "" if it is reachable. It reports whether
// the reachability has changed, so that callers log only once.
func (s *Source) SetError(addr, why string) bool { return s.SetFailure(addr, Failure{Why: why}) }

// Failure says why a sentinel or node is unreachable.
type Failure struct {
	Why     string
	Network bool // the connection failed, as opposed to a refusal by the server
}

// SetFailure is like SetError, for a failure that may be the network's.
func (s *Source) SetFailure(addr string, f Failure) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, known := s.failures[addr]
	s.failures[addr] = f
	return !known || (old.Why == "") != (f.Why == "")
}

// ForgetNetworkFailure ends the report that addr cannot be reached, but not that it refuses the proxy. A dial
// may fail just after a partition has ended, and an idle proxy makes no further one that would end the report.
func (s *Source) ForgetNetworkFailure(addr string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failures[addr].Network {
		s.failures[addr] = Failure{}
	}
}

// LastError returns why addr is unreachable, or "".
func (s *Source) LastError(addr string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failures[addr].Why
}

// ReportGroup adds health conditions to cs if no majority of the sentinels has confirmed which group
// the proxy serves, or if an address leads to a node or sentinel of another group.
func (s *Source) ReportGroup(cs *protocol.Conditions) {
	s.group.report(cs)
	s.strangers.Report(cs, time.Now())
}

// setLeaderless records why the sentinel at addr sees no leader.
func (s *Source) setLeaderless(addr, why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leaderless[addr] = why
}

func (s *Source) forgetSentinel(addr string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.failures, addr)
	delete(s.leaderless, addr)
}

// NoFailoverReason returns a suffix for error messages that explains why the sentinels cannot fail over.
// It is empty if any connected sentinel sees a leader.
func (s *Source) NoFailoverReason() (text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for addr, trouble := range s.failures {
		why, watches := s.leaderless[addr]
		if watches && trouble.Why == "" && why == "" {
			return ""
		}
		if why != "" {
			text = "; " + why
		}
	}
	return text
}

// ErrorSummary lists why sentinels and nodes cannot be reached, for error messages.
func (s *Source) ErrorSummary() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []string
	for addr, f := range s.failures {
		if f.Why != "" {
			all = append(all, fmt.Sprintf("%s: %s", addr, f.Why))
		}
	}
	if len(all) == 0 {
		return ""
	}
	sort.Strings(all)
	return " (" + strings.Join(all, "; ") + ")"
}

// GroupID returns the id of the group that the proxy serves; "" if it knows none.
func (s *Source) GroupID() string {
	if t := s.watch.Current(); t != nil {
		return t.GroupID
	}
	return ""
}

// CheckNode returns an error if the node at addr belongs to another group.
func (s *Source) CheckNode(addr string, hello protocol.HelloReply) error {
	return s.noteStranger(addr, hello.CheckGroup(addr, s.GroupID()))
}

// noteStranger records err, the result of checking whether the node or sentinel at addr belongs to the
// proxy's group, and logs a new mismatch. It returns err.
func (s *Source) noteStranger(addr string, err error) error {
	if s.strangers.Note(addr, err, time.Now()) {
		s.log.Warn("refused a component of another group: check the address of this node or sentinel", "err", err)
	}
	return err
}

// IsOtherGroup reports whether err says that an address leads to a component of another group.
func IsOtherGroup(err error) bool { return errors.As(err, new(*protocol.StrangerError)) }

// Sentinels returns the addresses of all known sentinels, reachable or not.
func (s *Source) Sentinels() []string { return s.sentinels.addrs() }

// DialSentinel connects to a sentinel for short queries, and logs in.
func (s *Source) DialSentinel(ctx context.Context, addr string) (*dial.Conn, error) {
	return s.dialSentinel(ctx, addr, dial.Options{Timeout: failoversTimeout, SmallPackets: true})
}

// failoverCache caches the failover history from the sentinels.
type failoverCache struct {
	mu    sync.Mutex // held during the query, so that concurrent status page requests share one
	known json.RawMessage
	under *topology.Topology // the topology when the history was last fetched
	at    time.Time
}

const (
	failoversValidFor = 10 * time.Second
	failoversTimeout  = time.Second // total time allowed for fetching the history, over all sentinels tried
)

// Failovers returns the group's failover history as JSON. It queries a sentinel if the topology has changed
// or the cache has expired.
func (s *Source) Failovers(ctx context.Context) json.RawMessage {
	f := &s.history
	f.mu.Lock()
	defer f.mu.Unlock()
	t := s.watch.Current()
	if t == nil || t.Group == "" || t == f.under && time.Since(f.at) < failoversValidFor {
		return f.known
	}
	ctx, cancel := context.WithTimeout(ctx, failoversTimeout)
	defer cancel()
	for _, addr := range s.sentinels.connected() {
		if answer := s.askFailovers(ctx, addr, t.Group); answer != nil {
			f.known, f.under, f.at = answer, t, time.Now()
			break
		}
	}
	return f.known
}

// askFailovers fetches the group's failover history from the sentinel at addr. It returns nil if the
// sentinel does not answer, or runs a release that keeps no history.
func (s *Source) askFailovers(ctx context.Context, addr, group string) json.RawMessage {
	c, err := s.DialSentinel(ctx, addr)
	if err != nil {
		return nil
	}
	defer c.Close()
	v, err := c.Do(ctx, "HOLDFAST", "FAILOVERS", group)
	if err != nil || !json.Valid([]byte(v.Text)) {
		return nil
	}
	return json.RawMessage(v.Text)
}

// OwnAddr returns the address by which an operator can find this proxy, which reaches the group from the host local.
func (s *Source) OwnAddr(local string) string { return ownAddr(s.cfg, local) }
