package copies

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
)

const (
	maxRounds    = 4
	pollInterval = 50 * time.Millisecond
	prepareLimit = time.Minute      // automatic snapshots wait meanwhile
	workLimit    = 2 * time.Hour    // for hashing, and for a repair
	absenceLimit = 15 * time.Second // for a replica under repair, which connects again
)

var (
	errDisconnected = errors.New("it has lost its connection to the master")
	errNeeded       = errors.New("writes would wait for its full resync. holdfast compare --repair accepts that")
)

// comparison is one run of the Coordinator, in a goroutine of its own.
type comparison struct {
	m      *Coordinator // nil until it starts
	ticket string       // empty unless an operator has asked for it
	forced bool
	epoch  uint64
	result protocol.Comparison // the engine lock guards it

	nodes []node // the master first
	at    time.Time
	took  time.Duration // without the repairs
}

func (k *comparison) run() error {
	began := time.Now()
	keys, err := k.compare()
	if k.took = time.Since(began); err != nil {
		return err
	}
	var wrong []node
	if err := k.locked(func() { wrong = k.conclude(keys) }); err != nil {
		return err
	}
	for _, n := range wrong {
		if err := k.repair(n); err != nil {
			c := k.m.Own
			c.Log.Warn("A replica whose data differs was not repaired", "replica", n.Addr, "err", err)
			_ = k.locked(func() {
				c.unrepaired += fmt.Sprintf(". %s was not repaired, because %v", n.Addr, err)
				k.m.send(order{Step: stepVerdict, Verdict: c.Verdict})
			})
		}
	}
	return nil
}

// compare runs rounds until one finds no difference, or the same nodes differ as in the one before.
func (k *comparison) compare() (_ []protocol.DifferingKey, err error) {
	var keys int
	if err := k.locked(func() { keys = k.m.Own.Store.Len() }); err != nil {
		return nil, err
	}
	o, before := order{Buckets: bucketsFor(keys)}, []string(nil)
	for number := 1; number <= maxRounds; number++ {
		var digests []digest
		if digests, err = k.round(o, number); err != nil {
			continue
		}
		differing := runIDs(slices.DeleteFunc(slices.Clone(k.nodes), func(n node) bool { return !n.differs }))
		if differing == nil || slices.Equal(differing, before) {
			return differingKeys(digests), nil
		}
		k.m.Own.Log.Info("Comparison of the copies: a round has found a difference, which counts if the next one repeats it", "run-ids", differing)
		o.Listed, before = bucketsToList(digests, keys), differing
	}
	return nil, cmp.Or(err, errors.New("no two rounds had the same result"))
}

// round has all participants hash their data at one position.
func (k *comparison) round(o order, number int) ([]digest, error) {
	if err := k.locked(func() { k.nodes = k.m.participants() }); err != nil {
		return nil, err
	}
	o.Round, o.To, o.Step = newRound(), runIDs(k.nodes), stepPrepare
	if err := k.step(o, number, prepareLimit, func(n node) bool { return n.Ready }); err != nil {
		return nil, err
	}
	o.Step, k.at = stepHash, time.Now().UTC()
	if err := k.step(o, number, workLimit, func(n node) bool { return n.digest != "" }); err != nil {
		return nil, err
	}
	digests := make([]digest, len(k.nodes))
	for i, n := range k.nodes {
		if json.Unmarshal([]byte(n.digest), &digests[i]) != nil || len(digests[i].Sums) != o.Buckets {
			return nil, fmt.Errorf("%s has sent a malformed hash", n.Addr)
		}
		k.nodes[i].differs, k.nodes[i].digest = !slices.Equal(digests[i].Sums, digests[0].Sums), ""
	}
	return digests, nil
}

// step sends an order, and updates k.nodes until each is done with it.
func (k *comparison) step(o order, number int, limit time.Duration, done func(node) bool) error {
	return k.await(o, limit, func() (all bool, err error) {
		now, all := k.m.participants(), true
		for i, was := range k.nodes {
			at := slices.IndexFunc(now, func(n node) bool { return n.runID == was.runID && n.conn == was.conn })
			if at < 0 || was.Round == o.Round && now[at].Round != o.Round {
				return false, fmt.Errorf("%s has lost its connection to the master", was.Addr)
			}
			n := now[at]
			switch k.nodes[i] = n; {
			case n.Round == o.Round && n.Error != "":
				return false, fmt.Errorf("%s could not hash its data: %s", n.Addr, n.Error)
			case n.Round == o.Round && done(n):
			case o.Step == stepPrepare:
				all, k.result.Progress = false, fmt.Sprintf("round %d: waiting until %s is ready", number, n.Addr)
			default:
				all, k.result.Progress = false, fmt.Sprintf("round %d: %s has hashed %d%% of its keys", number, n.Addr, n.Percent)
			}
		}
		return all, nil
	})
}

// conclude announces the verdict, and returns the replicas to repair. The engine lock is held.
func (k *comparison) conclude(keys []protocol.DifferingKey) (wrong []node) {
	c := k.m.Own
	v := judge(c.Verdict, k.nodes, len(c.Members()), k.at)
	if c.Config().CompareInterval == 0 { // only the operator who has asked learns of a difference
		v.Differing, v.Disputant = nil, ""
	}
	if text := v.finding(); text != c.Verdict.finding() {
		text = cmp.Or(text, "no copy differs any more")
		c.Journal.Note(protocol.KindCopiesDiffer, text)
		c.Log.Warn("Comparison of the copies: " + text)
	}
	k.result = resultOf(k.nodes, c.Members(), keys)
	if k.result.Differing != nil {
		k.result.Advice = "holdfast compare --repair has each replica that differs save its data, and copy the master's"
	}
	if v.alarming() {
		k.result.Advice = v.advice()
	}
	if k.result.Advice != "" {
		k.result.Advice += c.unrepaired
	}
	c.unrepaired = ""
	k.m.send(order{Step: stepVerdict, Verdict: v})
	return slices.DeleteFunc(slices.Clone(k.nodes), func(n node) bool {
		outvoted := v.Proven && v.Differing[n.id] != ""
		return !n.differs || !outvoted && !k.forced
	})
}

func resultOf(nodes []node, members []string, keys []protocol.DifferingKey) protocol.Comparison {
	r := protocol.Comparison{Master: nodes[0].Addr, Keys: keys}
	for _, n := range nodes[1:] {
		if n.differs {
			r.Differing = append(r.Differing, n.Addr)
		} else {
			r.Equal = append(r.Equal, n.Addr)
		}
	}
	for _, addr := range members {
		if len(nodes) < len(members) && !slices.ContainsFunc(nodes, func(n node) bool { return n.Addr == addr }) {
			r.Absent = append(r.Absent, addr)
		}
	}
	return r
}

// repair has a replica copy the master's data, and waits until it replicates again.
func (k *comparison) repair(n node) error {
	c, seen := k.m.Own, time.Now()
	needed := func() bool {
		pairs, _ := c.Confirm.Pairs()
		return !k.forced && isNeeded(n.runID, pairs, c.Feeds.Replicas(), c.Config().MinReplicasToWrite)
	}
	if needed() {
		return errNeeded
	}
	return k.await(order{Step: stepRepair, Round: n.Round, To: []string{n.runID}, Forced: k.forced}, workLimit, func() (bool, error) {
		for _, r := range c.Feeds.Replicas() {
			if r.RunID != n.runID {
				continue
			}
			seen = time.Now()
			switch told := parseReport(r.Copy); {
			case told.Repair == n.Round && told.RepairError != "":
				return false, errors.New(told.RepairError)
			case told.Repair == n.Round:
				return isAlive(r), nil
			case r.Copy != "" && r.Client != n.conn:
				return false, errDisconnected
			case r.Copy != "" && needed(): // another replica has failed while this one saves
				return false, errNeeded
			}
		}
		if time.Since(seen) > absenceLimit {
			return false, errDisconnected
		}
		return false, nil
	})
}

// isNeeded reports whether the master could not acknowledge writes without the replica runID.
func isNeeded(runID string, quorums []repl.Holders, replicas []repl.ReplicaInfo, minReplicas int) bool {
	others := slices.DeleteFunc(replicas, func(r repl.ReplicaInfo) bool { return r.RunID == runID || !isAlive(r) })
	return len(others) < minReplicas || slices.ContainsFunc(quorums, func(h repl.Holders) bool {
		left := slices.DeleteFunc(slices.Clone(others), func(r repl.ReplicaInfo) bool { return !slices.Contains(h.Members, r.Incarnation) })
		return len(left) < h.N
	})
}

// await sends an order, and then calls check under the engine lock until it is done or fails.
func (k *comparison) await(o order, limit time.Duration, check func() (done bool, err error)) error {
	err := k.locked(func() { k.m.send(o) })
	for began, done := time.Now(), false; err == nil && !done; {
		if time.Since(began) > limit {
			return fmt.Errorf("the step %s has not ended within %v", o.Step, limit)
		}
		pause := min(max(time.Since(began)/4, pollInterval), 10*pollInterval)
		_ = engine.Sleep(k.m.Own.Tasks.Context(), pause) // locked notices a shutdown
		if lost := k.locked(func() { done, err = check() }); lost != nil {
			return lost
		}
	}
	return err
}

// locked calls f under the engine lock, unless the node has stopped leading the comparison's epoch.
func (k *comparison) locked(f func()) error {
	c := k.m.Own
	c.Mu.Lock()
	defer c.Mu.Unlock()
	if !k.m.leads() || c.Role.Epoch != k.epoch {
		return errNotMaster
	}
	f()
	return nil
}
