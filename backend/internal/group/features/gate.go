package features

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// commitWait limits the wait for the sentinels to commit the level. It normally ends with their next probe.
const commitWait = 2 * time.Second

const olderLeader = "the leading sentinel runs an earlier release of Holdfast; upgrade all sentinels"

const needsLeader = "this needs a leading sentinel of Holdfast 0.3.0 or later: upgrade and start all sentinels"

var errWaiting = errors.New("TRYAGAIN a command is waiting for the feature level")

// Replicas is the part of repl.Feeds that a Gate uses.
type Replicas interface {
	Older() (addr string)
	RequireLevel(level protocol.FeatureLevel)
}

// Gate decides whether the node may use what needs a feature level. It is safe for concurrent use. Allow, NoteUse
// and Observe need the engine lock, so that the data does not change meanwhile.
type Gate struct {
	role     *role.Snapshot
	replicas Replicas

	mu       sync.Mutex
	changed  sync.Cond
	state    protocol.NodeFeatures // Used changes only under the engine lock as well, so either lock allows reading it
	deadline time.Time             // when commands stop waiting for state.Wanted
	waiting  bool                  // a command waits in Allow
	orders   int                   // number of sentinel requests that hold the engine lock or wait for it
	standing protocol.FeatureLevel // the level that a directive wants; unlike state.Wanted, it outlasts a refusal
	asked    time.Time             // when AllowRequest last wanted a higher level
}

// New returns the gate of a node.
func New(role *role.Snapshot, replicas Replicas) *Gate {
	g := &Gate{role: role, replicas: replicas}
	g.changed.L = &g.mu
	return g
}

// Allow returns the error for a client's command that may not give a field a time to live, or nil.
func (g *Gate) Allow() error { return g.allow("hash fields cannot expire") }

// AllowLibrary is like Allow for a function library whose top-level code uses the global "server".
func (g *Gate) AllowLibrary() error {
	return g.allow("libraries cannot use 'server' in place of 'redis'")
}

// allow records a use of level 1, or returns an error that begins with refusal.
//
// The first call in a group waits for the sentinels. It keeps the engine lock, because a script or a
// transaction can be neither interrupted nor undone. The control port needs no lock to end the wait.
func (g *Gate) allow(refusal string) error {
	if g.state.Used >= protocol.FieldExpiryLevel {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	needsCommit := g.leadsGroup()
	if needsCommit {
		g.awaitCommit()
	}
	switch why := g.obstacle(); {
	case why != "":
		return errors.New("ERR " + refusal + " yet: " + why)
	case needsCommit && g.level() < protocol.FieldExpiryLevel:
		return errors.New("TRYAGAIN " + refusal + " until the sentinels have raised the group's feature level; a majority of them must be reachable")
	}
	g.use(protocol.FieldExpiryLevel)
	return nil
}

// awaitCommit asks for the level in the replies to PROBE, and waits for the outcome. All commands share
// one deadline, so a group without sentinels pauses only once.
func (g *Gate) awaitCommit() {
	if g.level() >= protocol.FieldExpiryLevel || g.obstacle() != "" {
		return
	}
	if g.state.Wanted == protocol.BaseLevel {
		g.state.Wanted, g.deadline = protocol.FieldExpiryLevel, time.Now().Add(commitWait)
	}
	timer := time.AfterFunc(time.Until(g.deadline), func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.changed.Broadcast()
	})
	defer timer.Stop()
	g.waiting = true
	for g.state.Wanted > protocol.BaseLevel && g.orders == 0 && time.Now().Before(g.deadline) {
		g.changed.Wait()
	}
	g.waiting = false
}

// AllowDirective asks the sentinels for level 2, and returns an error until they have committed it. It does not wait.
func (g *Gate) AllowDirective(name string) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.standing = protocol.Release030Level
	if !g.inGroup() || g.level() >= g.standing {
		return nil
	}
	return errors.New(name + ": " + cmp.Or(g.state.Group.Obstacle, needsLeader))
}

// AllowRequest is like AllowDirective for a request that its sender repeats after TRYAGAIN. The level is wanted only for
// commitWait, or an upgrade long after a refusal would raise it. It asks for level 3, but is content with level 2 while
// components of 0.3.0 remain.
func (g *Gate) AllowRequest() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.level() >= protocol.Release040Level || g.level() == protocol.Release030Level && g.state.Group.Obstacle != "" {
		return nil
	}
	g.asked = time.Now()
	if why := g.state.Group.Obstacle; why != "" {
		return errors.New("ERR " + why)
	}
	return errors.New("TRYAGAIN the sentinels have not raised the feature level yet; " + needsLeader)
}

// NoteUse records that the node is about to replay a command that earlier releases do not know.
func (g *Gate) NoteUse() {
	if g.state.Used < protocol.FieldExpiryLevel {
		g.Observe(true)
	}
}

// Observe records whether the data needs level 1, and forgets what a change of role has outdated.
func (g *Gate) Observe(needed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.leadsGroup() {
		g.state.Wanted = protocol.BaseLevel
	}
	if !g.inGroup() {
		g.state.Group = protocol.GroupFeatures{}
	}
	if needed {
		g.use(protocol.FieldExpiryLevel)
	} else {
		g.use(protocol.BaseLevel)
	}
}

// Learn executes the sentinels' request FEATURES.
func (g *Gate) Learn(group protocol.GroupFeatures) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.learn(group)
}

func (g *Gate) learn(group protocol.GroupFeatures) {
	g.state.Group = group
	if group.Level >= g.state.Wanted || group.Obstacle != "" {
		g.state.Wanted = protocol.BaseLevel
	}
	g.replicas.RequireLevel(g.level())
	g.changed.Broadcast()
}

// NoteOlderLeader records a probe by a sentinel that cannot raise the level.
func (g *Gate) NoteOlderLeader() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.learn(protocol.GroupFeatures{Level: g.state.Group.Level, Obstacle: olderLeader})
}

// BeginOrder announces a sentinel's request that needs the engine lock. Unless it returns an error, the
// caller must call EndOrder. The request must not wait behind Allow, because FEATURES arrives on the same
// connection. So HOLDERS is refused, to be sent again, and a change of role ends the wait.
func (g *Gate) BeginOrder(c protocol.Command) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.waiting && c == protocol.Holders {
		return errWaiting
	}
	g.orders++
	g.changed.Broadcast()
	return nil
}

// EndOrder undoes BeginOrder.
func (g *Gate) EndOrder() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.orders--
}

// Report returns the gate's part of the reply to PROBE.
func (g *Gate) Report() protocol.NodeFeatures {
	g.mu.Lock()
	defer g.mu.Unlock()
	state := g.state
	state.Wanted = max(state.Wanted, g.standing)
	if time.Since(g.asked) < commitWait {
		state.Wanted = min(max(g.level()+1, protocol.Release030Level), protocol.Release040Level) // an obstacle must concern the next level
	}
	return state
}

// Levels returns the level that replicas must know, and the highest level that clients can use.
func (g *Gate) Levels() (required, usable protocol.FeatureLevel) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.obstacle() != "" {
		return g.level(), g.level()
	}
	return g.level(), max(g.level(), protocol.FieldExpiryLevel)
}

// RedisVersion returns the version to report to clients, some of which choose their commands by it.
func (g *Gate) RedisVersion() string {
	if _, usable := g.Levels(); usable < protocol.FieldExpiryLevel {
		return conf.RedisVersion
	}
	return conf.NewestRedisVersion
}

func (g *Gate) use(level protocol.FeatureLevel) {
	g.state.Used = level
	g.replicas.RequireLevel(g.level())
}

func (g *Gate) level() protocol.FeatureLevel { return max(g.state.Group.Level, g.state.Used) }

// obstacle returns what is known to keep fields from expiring, or "".
func (g *Gate) obstacle() string {
	if g.level() >= protocol.FieldExpiryLevel {
		return ""
	}
	if addr := g.replicas.Older(); addr != "" {
		return "the replica " + addr + " runs an earlier release of Holdfast; upgrade it"
	}
	return g.state.Group.Obstacle
}

func (g *Gate) inGroup() bool {
	st := g.role.Load()
	return st.Managed && !st.Released
}

func (g *Gate) leadsGroup() bool { return g.inGroup() && g.role.Load().Kind == role.Master }
