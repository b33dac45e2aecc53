package workload

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// Solitude is the time without visitors after which the residents' proxy has the read lease.
	Solitude = 2600 * time.Millisecond
	// KeyspaceEvents is the value of notify-keyspace-events that suits all clients.
	KeyspaceEvents = "Ksxe"
)

// Visitors looks for stale reads on a day on which all other clients, the residents, use one proxy. In each encounter
// somebody learns that a key has changed, and a resident reads it at once. A request that fails only ends its encounter.
type Visitors struct {
	Entrances func() []string // the other proxies, and the master
	Replicas  func() []string
	Lag       func(time.Duration) (end func()) // delays the residents' replica and replies, by too little to excuse anything
	Shun      func() (end func())              // the replicas keep their streams, but cannot open a connection for a recall

	residents, guests, onlookers Workload // they share a ledger, which the other checks do not judge
	summons                      chan struct{}

	mu        sync.Mutex
	awayUntil time.Time
	finished  []*encounter
}

// encounter is one change of a key of its own.
type encounter struct {
	key                     key
	writer, reader, witness *client    // the witness learns of the change; only it may be a visitor
	setup, read             *operation // before and after the change
	scene, want             string
	lag                     time.Duration
	needsLinks              bool // the witness may see a write that a failover delays, or its replica may fail to recall the lease
	toldEarly               bool // the witness subscribed at a node, which sends a message before its write is confirmed
}

// Admit runs the encounters until Stop.
func (w *Workload) Admit(v *Visitors) {
	w.visitors, v.summons = v, make(chan struct{})
	l := newLedger()
	for _, side := range []*Workload{&v.residents, &v.guests, &v.onlookers} {
		side.mix, side.target, side.pace, side.ledger = Mix{seed: w.mix.seed, uses: w.mix.uses}, w.target, w.pace, l
	}
	v.guests.target.Endpoints, v.onlookers.target.Endpoints = v.Entrances, v.Replicas
	w.clients.Go(v.keepReading)
	w.clients.Go(func() { v.repeat(100, v.amongResidents) })
	w.clients.Go(func() { v.repeat(110, v.withVisitor) })
	w.clients.Go(func() { v.repeat(120, v.onSummons) })
	w.clients.Go(func() { v.repeat(130, v.onSummons) }) // the first may still wait for a frozen proxy
}

// Summon lets a visitor write now, if one is ready.
func (v *Visitors) Summon() {
	select {
	case v.summons <- struct{}{}:
	default:
	}
}

// KeepAway lets only summoned visitors come for at least d, and returns for how long that holds.
func (v *Visitors) KeepAway(d time.Duration) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	d = max(d, time.Until(v.awayUntil))
	v.awayUntil = time.Now().Add(d)
	return d
}

// sleep reports whether the day goes on.
func (v *Visitors) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-v.residents.pace.stopped:
		return false
	}
}

// keepReading makes the residents' proxy ask for the lease, and renew it.
func (v *Visitors) keepReading() {
	c := v.residents.newClient("resident", 99)
	defer c.hangUp(nil)
	for v.sleep(200 * time.Millisecond) {
		if c.ready() {
			c.do(request(key{}, "GET", "unchanged"))
		}
	}
}

func (c *client) ready() bool {
	if c.socket != nil && c.misplaced() {
		c.hangUp(nil)
	}
	return c.socket != nil || c.connect()
}

// repeat prepares each key and the residents' connections in advance, so that a fault does not prevent the encounter.
func (v *Visitors) repeat(number int, meet func(*encounter)) {
	writer, reader := v.residents.newClient("resident", number), v.residents.newClient("resident", number+1)
	reader.resp3 = true // on most days, it then shares no link with writes, which get stuck at a master that is cut off
	visitor := v.guests.newClient("visitor", number+2)
	defer writer.hangUp(nil)
	defer reader.hangUp(nil)
	for v.sleep(300 * time.Millisecond) {
		k := key{use: oneOf(writer.r, overwrites, overwrites, queues), name: fmt.Sprint("encounter:", writer.ledger.unique())}
		e := &encounter{key: k, writer: writer, reader: reader, witness: visitor, want: "new"}
		if k.use == queues {
			e.want = array("old", "new")
		}
		if e.setup = request(k, e.write("old")...); writer.ready() && reader.ready() && writer.do(e.setup) && e.warmUp() {
			meet(e)
		}
	}
}

// warmUp lets the proxy learn that the replicas have the key. Until then, the master answers.
func (e *encounter) warmUp() bool {
	time.Sleep(60 * time.Millisecond)
	return e.reader.do(request(e.key, read(e.key)...))
}

func (v *Visitors) amongResidents(e *encounter) {
	e.witness = v.residents.newClient("resident", 1000+e.writer.ledger.unique())
	if v.sleep(upTo(e.writer.r, time.Second)) {
		v.play(e, 0, oneOf(e.writer.r, e.anyScene(), e.anyScene(), "invalidation", "deadline"))
	}
}

func (v *Visitors) withVisitor(e *encounter) {
	r := e.writer.r
	for d := oneOf(r, 0, Solitude, Solitude, Solitude, Solitude) + upTo(r, 2*time.Second); d > 0; d = v.KeepAway(0) {
		if !v.sleep(d) {
			return
		}
	}
	scene := e.anyScene()
	if r.IntN(4) == 0 {
		scene, e.witness, e.needsLinks = oneOf(r, "read", "second read"), v.onlookers.newClient("onlooker", 1000+e.writer.ledger.unique()), true
	}
	v.play(e, oneOf(r, 0, Solitude), scene)
}

func (v *Visitors) onSummons(e *encounter) {
	select {
	case <-v.summons:
		v.KeepAway(Solitude)
		if e.reader.ready() { // the residents may have moved
			v.play(e, 0, "write")
		}
	case <-v.residents.pace.stopped:
	}
}

func (e *encounter) anyScene() string {
	return oneOf(e.writer.r, "write", "write", "read", "read", "pop", "message", "absence", "notification")
}

// play lets the witness learn of a change. One that blocks or subscribes does so for the time stay before it.
func (v *Visitors) play(e *encounter, stay time.Duration, scene string) {
	defer e.witness.hangUp(nil)
	e.witness.resp3 = e.witness.resp3 || scene == "invalidation"
	if e.scene = scene; !e.witness.connect() {
		return
	}
	if scene == "second read" {
		time.AfterFunc(100*time.Millisecond, v.Shun())
		e.witness.require(request(e.key, read(e.key)...))
	}
	e.lag = 10*time.Millisecond + upTo(e.writer.r, 30*time.Millisecond)
	change, learn := e.arrange()
	if scene == "pop" || scene == "message" || scene == "notification" {
		e.toldEarly = scene != "pop" && e.witness.conn.isDirect()
		v.sleep(stay + 10*time.Millisecond)
	}
	endLag := sync.OnceFunc(v.Lag(e.lag))
	defer endLag()
	time.AfterFunc(400*time.Millisecond, endLag) // outlasts a lease
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() { e.writer.do(change...) })
	if e.read = request(e.key, read(e.key)...); e.witness.socket != nil && learn() && e.reader.do(e.read) {
		v.mu.Lock()
		defer v.mu.Unlock()
		e.scene += " of " + e.witness.conn.String()
		v.finished = append(v.finished, e)
	}
}

// arrange returns the writer's requests, and a function that reports whether the witness has learned of the change.
func (e *encounter) arrange() (change []*operation, learn func() bool) {
	c, write, signal := e.witness, e.write("new"), e.key.name+":signal"
	told := func() bool { return strings.Contains(c.receive(time.Second), e.key.name) }
	switch e.scene {
	case "write":
		return nil, func() bool { return c.do(e.inAnyForm(write)) }
	case "read", "second read":
		return []*operation{e.inAnyForm(write)}, e.poll
	case "pop":
		c.send(appendCommand(nil, command{"BLPOP", signal, "4"}))
		return []*operation{{commands: []command{write, {"RPUSH", signal, "go"}}}}, told
	case "message":
		c.require(request(key{}, "SUBSCRIBE", signal))
		return []*operation{{key: key{use: subscriptions}, commands: []command{write, {"PUBLISH", signal, "go"}}}}, told
	case "notification":
		c.require(request(key{}, "SUBSCRIBE", "__keyspace@0__:"+e.key.name))
		return e.vanish(), told
	case "invalidation":
		pause := oneOf(c.r, 0, 80*time.Millisecond) // in which the proxy may renew its lease
		e.needsLinks, e.lag = true, e.lag+pause
		c.require(request(key{}, "CLIENT", "TRACKING", "ON"), request(e.key, read(e.key)...))
		return []*operation{request(e.key, write...)}, thenPause(told, pause)
	}
	c.require(request(e.key, "RENAME", e.key.name, e.key.name)) // a replaced master may never have had the key
	if e.scene == "deadline" && c.socket != nil {               // PERSIST races with the expiry; a key that was seen gone must not return
		e.want = e.absent()
		almost := time.After(100*time.Millisecond - upTo(c.r, 5*time.Millisecond))
		c.require(request(e.key, "PEXPIRE", e.key.name, "100"))
		<-almost
		return []*operation{request(e.key, "PERSIST", e.key.name)}, thenPause(e.poll, 60*time.Millisecond)
	}
	return e.vanish(), e.poll
}

func thenPause(learn func() bool, d time.Duration) func() bool {
	return func() bool {
		defer time.Sleep(d)
		return learn()
	}
}

func (e *encounter) absent() string {
	return map[feature]string{overwrites: null, queues: array()}[e.key.use]
}

// vanish returns requests after which the key expires, or may be evicted.
func (e *encounter) vanish() []*operation {
	e.want = e.absent()
	if c := e.writer; c.sometimes(eviction, 2) {
		return []*operation{request(e.key, "PEXPIRE", e.key.name, "1800000"), c.ballast(), c.ballast(), c.ballast()}
	}
	return []*operation{request(e.key, "PEXPIRE", e.key.name, "60")}
}

// poll reads until the change shows.
func (e *encounter) poll() bool {
	for pause := time.Millisecond; pause < 200*time.Millisecond; pause *= 2 {
		time.Sleep(pause)
		o := e.inAnyForm(read(e.key))
		if !e.witness.do(o) || o.reply == e.want || o.reply == array("+PONG", e.want) {
			return o.answered()
		}
	}
	return false
}

func (e *encounter) write(value string) command {
	return command{map[feature]string{overwrites: "SET", queues: "RPUSH"}[e.key.use], e.key.name, value}
}

// inAnyForm returns the command alone, in a transaction or in a script. In lower case, EVAL is sent as it is.
func (e *encounter) inAnyForm(c command) *operation {
	script := slices.Concat(command{"eval", "return redis.call(unpack(ARGV))", "1", e.key.name}, c)
	return &operation{key: e.key, commands: oneOf(e.witness.r, []command{c}, []command{c}, []command{{"PING"}, c}, []command{script})}
}

func (c checker) checkEncounter(e *encounter) error {
	whole := &operation{conn: e.read.conn, sent: e.setup.sent, ended: e.read.ended}
	if e.read.reply == e.want || c.earliestEffect(e.read) < e.read.sent || c.mayHaveLost(whole) || c.Standby.during(whole) ||
		e.needsLinks && c.LostLinks.during(e.read) || e.toldEarly && c.masterChangedDuring(e.read) {
		return nil
	}
	related := slices.DeleteFunc(slices.Clone(c.visits), func(o *operation) bool { return !slices.Contains(slices.Concat(o.commands...), e.key.name) })
	return violation(fmt.Sprintf("a resident's read is stale after the %s: want %s", e.scene, e.want), related...)
}

// masterChangedDuring reports whether a new master began to serve while o waited. A Reign is noticed a little late.
func (c checker) masterChangedDuring(o *operation) bool {
	return slices.ContainsFunc(c.Masters, func(m Reign) bool { return o.sent <= m.start() && m.start() <= o.ended.add(50*time.Millisecond) })
}
