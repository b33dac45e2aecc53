package discovery

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/conf"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/membership"
)

const (
	roundInterval  = 100 * time.Millisecond
	settleTime     = 2 * helloInterval // how long enough sentinels see each other before one becomes a candidate
	requestTimeout = 2 * time.Second
	remindInterval = 10 * time.Second // minimum time between two warnings about the wait
)

// Sentinel is what an Agent needs from the running sentinel.
type Sentinel struct {
	Raft  *consensus.Node
	RunID string
	TLS   *tls.Config // for connections to nodes

	Client func() string                                   // returns the announced address of the client port
	Nodes  func() (nodes []Node, quorum int)               // returns the monitored nodes, and their groups' highest quorum
	Join   func(ctx context.Context, through string) error // asks a member, at its client port, to add this sentinel
	Commit func(context.Context, Pending) (done bool)      // tries to put a pending group into the raft log
}

// Agent makes one sentinel a member of a cluster, and afterwards answers new sentinels.
type Agent struct {
	raft  conf.Raft
	known map[string]string // run IDs of the sentinels in the configuration file, by raft address
	file  *recordFile
	log   *slog.Logger

	sentinel atomic.Pointer[Sentinel] // nil before Run
	waiting  atomic.Pointer[string]

	// Only Run's goroutine uses these fields.
	hellos   *hellos
	tooFewAt time.Time // the last round with fewer sentinels than needed
	warnedAt time.Time
	joins    int // attempts to join; each asks the next member
}

// Open reads the state in cfg.Dir and chooses the sentinel's raft address. For noPass, see Addresses.
func Open(cfg *conf.SentinelConfig, noPass bool, log *slog.Logger) (*Agent, error) {
	file, err := openRecord(cfg.Dir)
	if err != nil {
		return nil, err
	}
	a := &Agent{raft: Addresses(cfg, noPass), known: map[string]string{}, file: file, log: log}
	r := file.get()
	if r.Vote.cast() {
		if r.Self.Addr != a.raft.Advertise {
			log.Warn(fmt.Sprintf("The other sentinels know this one at %s, but its address now seems to be %s. If it has moved, move raft.db and snapshots "+
				"out of its dir, restart it, and run SENTINEL RAFT REMOVE %s", r.Self.Addr, a.raft.Advertise, r.Self.ID))
		}
		a.raft.ID, a.raft.Advertise = r.Self.ID, r.Self.Addr
	}
	for _, m := range r.Initial { // raft completes an interrupted bootstrap
		a.raft.Members = append(a.raft.Members, conf.Member(m))
	}
	for addr, runID := range cfg.Discovery.Known {
		a.known[raftAddr(addr)] = runID
	}
	delete(a.known, a.raft.Advertise)
	a.waiting.Store(new(string))
	return a, nil
}

// Raft returns the configuration with which to open raft.
func (a *Agent) Raft() conf.Raft { return a.raft }

// Waiting explains why this sentinel is not a member yet.
func (a *Agent) Waiting() string {
	return "this sentinel is looking for the others, and cannot perform failovers yet" + *a.waiting.Load()
}

// Member reports whether this sentinel is a voter of a raft cluster.
func (a *Agent) Member() bool {
	s := a.sentinel.Load()
	return s != nil && membership.Contains(s.Raft.Members(), a.raft.ID)
}

// Greeting returns this sentinel's encoded Status, or nil before Run.
func (a *Agent) Greeting() json.RawMessage {
	if a.sentinel.Load() == nil {
		return nil
	}
	data, _ := json.Marshal(a.status()) // no field can fail to marshal
	return data
}

func (a *Agent) status() Status {
	s := a.sentinel.Load()
	member := a.Member() // read first, because the vote of a member is final
	return Status{Vote: a.file.get().Vote, ID: a.raft.ID, Addr: a.raft.Advertise, Client: s.Client(), RunID: s.RunID, Member: member}
}

// Run works until ctx ends.
func (a *Agent) Run(ctx context.Context, s *Sentinel) {
	a.sentinel.Store(s)
	a.hellos = &hellos{self: a.raft.Advertise, tls: s.TLS, isMember: a.Member, heard: map[string]time.Time{}, failures: map[Node]error{}}
	defer a.hellos.wg.Wait()
	a.tooFewAt, a.warnedAt = time.Now(), time.Now()
	if !a.Member() {
		a.log.Info("No member list is configured: looking for other sentinels through the monitored nodes", "raft", a.raft.Advertise)
		for ; ctx.Err() == nil && !a.Member(); sleep(ctx, roundInterval) {
			a.search(ctx, s)
		}
		if ctx.Err() == nil {
			a.log.Info("This sentinel has joined", "members", membership.Format(s.Raft.Members()))
		}
	}
	for ; ctx.Err() == nil; sleep(ctx, pace.Until(time.Second)) {
		nodes, _ := s.Nodes()
		a.hellos.follow(ctx, nodes)
		if err := a.finish(ctx, s); err != nil {
			a.warn("Cannot save the state of sentinel discovery: " + err.Error())
		}
	}
}

// search runs one round of a sentinel that is not a member.
func (a *Agent) search(ctx context.Context, s *Sentinel) {
	nodes, quorum := s.Nodes()
	a.hellos.follow(ctx, nodes)
	peers, problems := a.poll(ctx, s)
	v := view{self: a.status(), peers: peers, needed: needed(quorum, len(a.known)), nonce: rand.Text()}
	if v.self.Member {
		return
	}
	if len(peers)+1 < v.needed {
		a.tooFewAt = time.Now()
	}
	v.settled = time.Since(a.tooFewAt) >= settleTime
	if err := a.act(ctx, s, decide(v)); err != nil {
		problems = append(problems, err.Error())
	}
	why := explain(v, append(problems, a.hellos.problems()...))
	if *a.waiting.Swap(&why) != why && ctx.Err() == nil && !a.Member() {
		a.warn(a.Waiting())
	}
}

func (a *Agent) act(ctx context.Context, s *Sentinel, d decision) error {
	switch {
	case d.vote != a.file.get().Vote:
		return a.vote(s, d.vote)
	case len(d.bootstrap) > 0:
		return a.bootstrap(s, d.bootstrap)
	case len(d.join) > 0:
		a.joins++
		return s.Join(ctx, d.join[a.joins%len(d.join)].Client)
	}
	return nil
}

func (a *Agent) vote(s *Sentinel, v Vote) error {
	return a.file.update(func(r *record) error { r.Vote, r.Self, r.Initial = v, s.Raft.Self(), nil; return nil })
}

// bootstrap stores the decision before raft acts on it, so that a crash cannot undo it.
func (a *Agent) bootstrap(s *Sentinel, voters []Status) error {
	var members []consensus.Member
	for _, p := range voters {
		if membership.Contains(members, p.ID) {
			return fmt.Errorf("two sentinels have the raft.id %s: remove the directive, and move raft.db out of their dirs", p.ID)
		}
		members = append(members, consensus.Member{ID: p.ID, Addr: p.Addr})
	}
	if err := a.file.update(func(r *record) error { r.Initial = members; return nil }); err != nil {
		return err
	}
	return s.Raft.Bootstrap(members)
}

// finish completes the record of a member, and moves its pending groups into the raft log.
func (a *Agent) finish(ctx context.Context, s *Sentinel) (err error) {
	switch r := a.file.get(); {
	case !r.Vote.cast(): // an emptied member can get the log before it has voted
		err = a.vote(s, Vote{Ballot: Ballot{a.raft.Advertise, rand.Text()}})
	case len(r.Initial) > 0 && s.Raft.Leader() != "":
		err = a.vote(s, r.Vote)
	}
	for _, p := range a.Pending() {
		if s.Commit(ctx, p) {
			err = errors.Join(err, a.Forget(p.Name))
		}
	}
	return err
}

// poll asks the sentinels that were heard, listed in the file or voted for.
func (a *Agent) poll(ctx context.Context, s *Sentinel) (peers []Status, problems []string) {
	runIDs := map[string]string{} // the run ID that is expected at each address, if any
	for addr, runID := range a.known {
		runIDs[addr] = runID
	}
	for _, addr := range append(a.hellos.senders(), a.file.get().Vote.Ballot.Addr) {
		runIDs[addr] = ""
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for addr, runID := range runIDs {
		if addr == "" || addr == a.raft.Advertise {
			continue
		}
		wg.Go(func() {
			p, err := askStatus(ctx, s.Raft, addr, runID)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				problems = append(problems, fmt.Sprintf("raft port %s: %v", addr, err))
			} else {
				peers = append(peers, p)
			}
		})
	}
	wg.Wait()
	slices.SortFunc(peers, func(a, b Status) int { return strings.Compare(a.Addr, b.Addr) })
	return peers, problems
}

func askStatus(ctx context.Context, raft *consensus.Node, addr, runID string) (p Status, err error) {
	if err := raft.Challenge(ctx, addr); err != nil {
		return p, err
	}
	g, err := raft.Greet(ctx, addr)
	switch {
	case err != nil:
		return p, err
	case json.Unmarshal(g.Discovery, &p) != nil:
		return p, errors.New("that sentinel has a member list: use --join")
	case p.Addr != addr || runID != "" && p.RunID != runID:
		return p, errors.New("another sentinel than expected answers there")
	}
	return p, nil
}

// explain tells an operator what a sentinel waits for, and what to do.
func explain(v view, problems []string) string {
	text := fmt.Sprintf(": found %d of the %d sentinels needed. Start the others with the same `sentinel monitor` line, "+
		"or set `sentinel raft-single yes` to run only one", len(v.peers)+1, v.needed)
	host, _, _ := net.SplitHostPort(v.self.Addr)
	switch {
	case v.self.cast() && !v.self.Candidate:
		text = ": it waits to be added to the cluster of " + v.self.Ballot.Addr + ". If that is permanently gone, move raft.db aside here and restart"
	case len(v.peers)+1 >= v.needed:
		text = fmt.Sprintf(": %d sentinels are voting on the first members. If this lasts, see the logs of the others", len(v.peers)+1)
	case isLoopback(host):
		text += ". Its address is " + host + ": for sentinels on other machines, set bind and announce-ip"
	}
	slices.Sort(problems)
	return strings.Join(append([]string{text}, problems...), "; ")
}

func (a *Agent) warn(text string) {
	if time.Since(a.warnedAt) >= remindInterval {
		a.warnedAt = time.Now()
		a.log.Warn(text)
	}
}
