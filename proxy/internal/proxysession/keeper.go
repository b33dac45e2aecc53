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

// Loops is the sessions' view of the event loops.
type Loops interface {
	// Visit returns once every loop has run. It reports whether a client may be waiting for a job.
	Visit() (mayWait bool)
	// CloseEnded closes the clients whose session has ended, and their links that do not name what ForLink returns.
	// It does not block.
	CloseEnded()
	// AnyLogin returns the credentials of a client, or the proxy's own if no client has others.
	AnyLogin() nodeconn.Credentials
}

// Options are what Sessions work with.
type Options struct {
	HasSentinels bool // sentinels name the master
	Group        *topology.Watch
	Nodes        *nodeconn.Dialer
	Loops        Loops
	Confirm      func(context.Context) error // asks the master for the second proof of package contact
	Log          *slog.Logger
}

// keeper keeps one session. It is safe for concurrent use.
type keeper struct {
	Options
	balanced bool
	echoes   *contact.Tracker // the sentinels' answers to PING; their reports are too rare
	denied   atomic.Bool      // the master takes no heartbeats from this proxy
	used     atomic.Bool      // the session may have clients

	mu     sync.Mutex // orders the changes of latest
	latest atomic.Pointer[session]

	wanted, ended, beatDue, proofDue chan struct{}
}

func newKeeper(o Options, balanced bool) *keeper {
	signal := func() chan struct{} { return make(chan struct{}, 1) }
	k := &keeper{
		Options: o, balanced: balanced, echoes: contact.New(o.Group, 0, time.Now()),
		wanted: signal(), ended: signal(), beatDue: signal(), proofDue: signal(),
	}
	k.latest.Store(new(newSession(balanced, "", time.Now())))
	if balanced {
		o.Nodes.Source.OnEcho = func(id string, asked time.Time) {
			k.echoes.NoteReport(id, o.Group.Current(), asked)
			k.countEchoes()
		}
	}
	return k
}

// inherit continues a session of the previous process, if it is of the same kind.
func (k *keeper) inherit(previous protocol.ProxySession) {
	k.used.Store(true)
	if previous.ID == "" || previous.Balanced != k.balanced {
		return
	}
	s := newSession(k.balanced, "", time.Now())
	s.ProxySession, s.dormant = previous, k.latest.Load().dormant
	k.latest.Store(&s)
}

// current returns the session. It reads the clock instead of relying on a timer, because a proxy that was frozen finds
// its clients' requests first. It takes a lock only to end a session.
func (k *keeper) current() *session {
	if now := time.Now(); k.latest.Load().lapse(now) != "" {
		k.update(func(*session) {})
	}
	return k.latest.Load()
}

// update changes the session. It applies rule 1 first, so that no proof revives a session.
func (k *keeper) update(change func(*session)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s, now := *k.latest.Load(), time.Now()
	if why := s.lapse(now); why != "" {
		s = newSession(true, why, now)
	}
	change(&s)
	if before := k.latest.Swap(&s); before.ID != s.ID {
		tasks.TrySend(k.ended, struct{}{})
		if k.used.Swap(false) && !before.isCutOff() {
			k.Log.Warn("Disconnecting the clients that may have left for another proxy (load-balanced)", "reason", string(s.after))
		}
	}
}

// noteOtherProxies applies rule 5.
func (k *keeper) noteOtherProxies(known bool) {
	k.update(func(s *session) {
		s.dormant = !known
		s.Continued = false // the master drops a dormant session
	})
	tasks.TrySend(k.ended, struct{}{}) // the links have to name the other session
}

func (k *keeper) admit(opened func() time.Time) (id string, admitted bool) {
	s := k.current()
	k.used.Store(true)
	return s.ID, s.admits(opened, time.Now())
}

// forLink returns the session, or zero if the master would miss its heartbeats.
func (k *keeper) forLink() protocol.ProxySession {
	if k.denied.Load() {
		return protocol.ProxySession{}
	}
	return k.current().ProxySession
}

// noteRefusal applies rule 2 to the session with the given ID. During a failover, the next master decides: with
// write-acks 0, the old one may have taken its own isolation for the silence of all proxies.
func (k *keeper) noteRefusal(id string) {
	if t := k.Group.Current(); t != nil && !t.Serves() {
		return
	}
	k.update(func(s *session) {
		if s.ID == id && !s.dormant {
			*s = newSession(k.balanced, fenced, time.Now())
		}
	})
}

func (k *keeper) want() { tasks.TrySend(k.wanted, struct{}{}) }

// run keeps the session until ctx is done.
func (k *keeper) run(ctx context.Context) {
	var helpers sync.WaitGroup
	defer helpers.Wait()
	helpers.Go(func() { k.sendHeartbeats(ctx) })
	if k.balanced {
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

func (k *keeper) closeEnded(ctx context.Context) {
	for await(ctx, k.ended) {
		k.Loops.CloseEnded()
	}
}

func (k *keeper) visitLoops(ctx context.Context) {
	for tick(ctx, 2*protocol.AliveInterval) {
		k.Loops.Visit()
		k.update(func(s *session) { s.visited = time.Now() })
	}
}

// confirmMaster asks for the proofs that are due. A query does not wait for the previous one: each opens a connection,
// and one lost SYN delays that for almost as long as a session lasts.
func (k *keeper) confirmMaster(ctx context.Context) {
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
func (k *keeper) awaitFirstMaster(ctx context.Context) {
	for t, changed := k.Group.Next(); !namesMaster(t); t, changed = k.Group.Next() {
		if !await(ctx, changed) {
			return
		}
	}
	k.noteContact(time.Now())
}

func namesMaster(t *topology.Topology) bool { return t != nil && t.Master.Addr != "" }

// renew shows that the process runs, and sets the pace of the goroutines that wait for the network.
func (k *keeper) renew(ctx context.Context) {
	for tick(ctx, protocol.AliveInterval) {
		k.update(func(s *session) { s.ran = time.Now() })
		if asksMaster(k.Group.Current(), k.countEchoes()) {
			tasks.TrySend(k.proofDue, struct{}{})
		}
		tasks.TrySend(k.beatDue, struct{}{})
	}
}

// countEchoes renews the session by the latest answers of a majority of the sentinels, and returns their age.
func (k *keeper) countEchoes() time.Duration {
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

func (k *keeper) noteContact(at time.Time) {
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
