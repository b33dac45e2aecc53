package proxysession

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/contact"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/tasks"
)

// Loops is the Keeper's view of the event loops.
type Loops interface {
	// Visit returns once every loop has run. It reports whether a client may be waiting for a job.
	Visit() (mayWait bool)
	// CloseEnded closes the clients whose session has ended, and the links that have to name one but did not. It does
	// not block.
	CloseEnded()
	// AnyLogin returns the credentials of a client, or the proxy's own if no client has others.
	AnyLogin() nodeconn.Credentials
}

// Options are what a Keeper works with.
type Options struct {
	Balanced     bool
	HasSentinels bool // sentinels name the master
	Group        *topology.Watch
	Nodes        *nodeconn.Dialer
	Loops        Loops
	Confirm      func(context.Context) error // asks the master for the second proof of package contact
	Log          *slog.Logger
}

// Keeper keeps the session of one proxy. It is safe for concurrent use.
type Keeper struct {
	Options
	echoes *contact.Tracker // the sentinels' answers to PING; their reports are too rare
	denied atomic.Bool      // the master takes no heartbeats from this proxy

	mu     sync.Mutex // orders the changes of latest
	latest atomic.Pointer[session]

	wanted, ended, beatDue, proofDue chan struct{}
}

// NewKeeper returns a Keeper with a new session. It must be called before the source of o.Nodes runs.
func NewKeeper(o Options) *Keeper {
	signal := func() chan struct{} { return make(chan struct{}, 1) }
	k := &Keeper{Options: o, echoes: contact.New(o.Group, 0, time.Now()), wanted: signal(), ended: signal(), beatDue: signal(), proofDue: signal()}
	k.latest.Store(new(newSession(o.Balanced, "", time.Now())))
	if o.Balanced {
		o.Nodes.Source.OnEcho = func(id string, asked time.Time) {
			k.echoes.NoteReport(id, o.Group.Current(), asked)
			k.countEchoes()
		}
	}
	return k
}

// Inherit continues the session of the previous process, unless load-balanced has changed. It must precede Run.
func (k *Keeper) Inherit(previous protocol.ProxySession) {
	s := newSession(k.Balanced, "", time.Now())
	if previous.ID != "" && previous.Balanced == k.Balanced {
		s.ProxySession = previous
	}
	k.latest.Store(&s)
}

// Current returns the session. It reads the clock instead of relying on a timer, because a proxy that was frozen finds
// its clients' requests first. It takes a lock only to end a session.
func (k *Keeper) Current() protocol.ProxySession { return k.current().ProxySession }

func (k *Keeper) current() *session {
	if now := time.Now(); k.latest.Load().lapse(now) != "" {
		k.update(func(*session) {})
	}
	return k.latest.Load()
}

// update changes the session. It applies rule 1 first, so that no proof revives a session.
func (k *Keeper) update(change func(*session)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s, now := *k.latest.Load(), time.Now()
	if why := s.lapse(now); why != "" {
		s = newSession(true, why, now)
	}
	change(&s)
	if before := k.latest.Swap(&s); before.ID != s.ID {
		tasks.TrySend(k.ended, struct{}{})
		if !before.isCutOff() {
			k.Log.Warn("Disconnecting all clients, because they may have left for another proxy (load-balanced)", "reason", string(s.after))
		}
	}
}

// Admit returns the ID of a new client's session, which is "" without load-balanced. opened says when the client has
// opened the connection.
func (k *Keeper) Admit(opened func() time.Time) (id string, admitted bool) {
	if !k.Balanced {
		return "", true
	}
	s := k.current()
	return s.ID, s.admits(opened, time.Now())
}

// ForLink returns what a link to the master names if its clients have the given ID. It is zero for the own links of a
// load-balanced proxy, which outlast sessions, and if the master would miss the heartbeats.
func (k *Keeper) ForLink(id string) protocol.ProxySession {
	if s := k.Current(); (s.ID == id || !k.Balanced) && !k.denied.Load() {
		return s
	}
	return protocol.ProxySession{}
}

// NoteRefusal applies rule 2 to the session with the given ID. During a failover, the next master decides: with
// write-acks 0, the old one may have taken its own isolation for the silence of all proxies.
func (k *Keeper) NoteRefusal(id string) {
	if t := k.Group.Current(); t != nil && !t.Serves() {
		return
	}
	k.update(func(s *session) {
		if s.ID == id {
			*s = newSession(k.Balanced, fenced, time.Now())
		}
	})
}

// IsCutOff reports whether a load-balanced proxy is isolated now.
func (k *Keeper) IsCutOff() bool { return k.current().isCutOff() }

// Want tells the Keeper that a client may wait for a job. Only then does a proxy without load-balanced need heartbeats.
func (k *Keeper) Want() { tasks.TrySend(k.wanted, struct{}{}) }

// Run keeps the session until ctx is done.
func (k *Keeper) Run(ctx context.Context) {
	var helpers sync.WaitGroup
	defer helpers.Wait()
	helpers.Go(func() { k.sendHeartbeats(ctx) })
	if k.Balanced {
		helpers.Go(func() { k.closeEnded(ctx) })
		helpers.Go(func() { k.visitLoops(ctx) })
		helpers.Go(func() { k.confirmMaster(ctx) })
		helpers.Go(func() { k.awaitFirstMaster(ctx) })
		k.renew(ctx)
		return
	}
	for await(ctx, k.wanted) {
		for tick(ctx, protocol.AliveInterval) && k.Loops.Visit() {
			tasks.TrySend(k.beatDue, struct{}{})
		}
	}
}

func (k *Keeper) closeEnded(ctx context.Context) {
	for await(ctx, k.ended) {
		k.Loops.CloseEnded()
	}
}

func (k *Keeper) visitLoops(ctx context.Context) {
	for tick(ctx, 2*protocol.AliveInterval) {
		k.Loops.Visit()
		k.update(func(s *session) { s.visited = time.Now() })
	}
}

// confirmMaster asks for the proofs that are due. A query does not wait for the previous one: each opens a connection,
// and one lost SYN delays that for almost as long as a session lasts.
func (k *Keeper) confirmMaster(ctx context.Context) {
	var askers sync.WaitGroup
	defer askers.Wait()
	for range protocol.SessionLimit / protocol.AliveInterval {
		askers.Go(func() {
			for await(ctx, k.proofDue) {
				if asked := time.Now(); k.Confirm(ctx) == nil {
					k.noteContact(asked)
				}
			}
		})
	}
}

// awaitFirstMaster counts the first news of a master as a proof. The others are asked for only after it, and the
// session could end before they arrive.
func (k *Keeper) awaitFirstMaster(ctx context.Context) {
	for t, changed := k.Group.Next(); !namesMaster(t); t, changed = k.Group.Next() {
		if !await(ctx, changed) {
			return
		}
	}
	k.noteContact(time.Now())
}

func namesMaster(t *topology.Topology) bool { return t != nil && t.Master.Addr != "" }

// renew shows that the process runs, and sets the pace of the goroutines that wait for the network.
func (k *Keeper) renew(ctx context.Context) {
	for tick(ctx, protocol.AliveInterval) {
		k.update(func(s *session) { s.ran = time.Now() })
		if asksMaster(k.Group.Current(), k.countEchoes()) {
			tasks.TrySend(k.proofDue, struct{}{})
		}
		tasks.TrySend(k.beatDue, struct{}{})
	}
}

// countEchoes renews the session by the latest answers of a majority of the sentinels, and returns their age.
func (k *Keeper) countEchoes() time.Duration {
	t, now := k.Group.Current(), time.Now()
	if k.HasSentinels && !namesMaster(t) { // the proxy may have been cut off since its start
		return contact.Limit
	}
	age := k.echoes.Age(t, now)
	if age < protocol.SessionLimit {
		k.noteContact(now.Add(-age))
	}
	return age
}

// asksMaster reports whether the master has to stand in for sentinels that last answered so long ago. With write-acks 0
// it confirms itself by its lease, even on a machine that is cut off, so it must not save the current session.
func asksMaster(t *topology.Topology, age time.Duration) bool {
	return t != nil && t.Serves() && (age > protocol.SessionLimit || t.WriteAcks > 0 && age > protocol.AliveInterval*3/2)
}

func (k *Keeper) noteContact(at time.Time) {
	k.update(func(s *session) {
		if at.After(s.reached) && !k.Nodes.Source.Contact.IsCutOff(at) { // a sentinel may answer, and yet not report
			s.reached = at
		}
	})
}

// await reports whether c has delivered before ctx was done.
func await[T any](ctx context.Context, c <-chan T) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}

// tick is await for the next multiple of a period.
func tick(ctx context.Context, period time.Duration) bool {
	return await(ctx, time.After(pace.Until(period)))
}
