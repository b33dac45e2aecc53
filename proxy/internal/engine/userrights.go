package engine

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/resp"
)

// The ACLs are stored on the nodes, not in the proxy. The proxy enforces them as follows:
//
//  1. A forwarded request is checked by the node that executes it, on a connection that is logged in as
//     the client's user.
//  2. Before the proxy answers a request itself, it sends the master a harmless form of it (access.go,
//     dryrun.go). So current ACLs apply, the client gets the node's error text, and denials appear in the
//     master's ACL LOG.
//  3. That check is skipped for a user who recently had all permissions, unless the command concerns
//     other clients.
//  4. While no master is reachable, requests that concern only the client's own connection are allowed.

// userRights caches one user's permissions, as reported by the master's reply to ACL GETUSER.
type userRights struct {
	askedAt         uint64 // when the master answered, in ms on the proxy's clock; 0 if never
	userChanges     uint64 // the value of queueSet.userChanges before the query, to detect later ACL changes
	known           bool   // the user's permissions are known; false if the master denied ACL GETUSER
	notLoggedIn     bool   // ACL GETUSER was denied with NOAUTH
	all             bool   // the user may do everything
	needsNoPassword bool   // the user is enabled and has nopass
	rules           string // the user's ACL rules, for comparison between nodes
}

const (
	// rightsValidFor is how long the master's reply to ACL GETUSER is cached, in ms.
	rightsValidFor = 100
	// askAgainAfter is the pause in ms after a denied ACL GETUSER, to avoid flooding ACL LOG.
	askAgainAfter = 60_000
)

// knowsRights reports whether the set's cached rights are still valid.
func (s *queueSet) knowsRights() bool {
	if s.rights.known {
		return s.askedRightsWithin(rightsValidFor)
	}
	return s.askedRightsWithin(askAgainAfter)
}

func (s *queueSet) askedRightsWithin(ms uint64) bool {
	a := &s.rights
	return a.askedAt != 0 && s.loop.engine.clock.now()-a.askedAt <= ms && a.userChanges == s.userChanges()
}

// changesUsers returns a reply hook for a request that may change the ACLs of these users, or of any if there are none.
// When the reply arrives, the hook shows it to see, and invalidates the permissions that the event loops have cached.
func (eng *Engine) changesUsers(see func(reply []byte), users ...string) *extra {
	return &extra{onReply: observe(func(reply []byte) {
		see(reply)
		eng.userChanges.add(users)
		eng.doubtMaster()
	})}
}

// parseRights parses a reply to ACL GETUSER. answered is false if the reply says nothing about
// permissions, such as a BUSY error.
func parseRights(frame []byte) (a userRights, answered bool) {
	v, err := resp.Parse(frame)
	switch {
	case err != nil:
		return a, false
	case strings.HasPrefix(v.Text, "ERR unknown command"): // a server without ACLs
		return userRights{known: true, all: true, needsNoPassword: true}, true
	case v.Err() != nil:
		a.notLoggedIn = strings.HasPrefix(v.Text, "NOAUTH ")
		return a, isAuthError(v)
	}
	facts := v.Pairs()
	flags := facts["flags"].Strings()
	every := func(name, sign string) bool {
		f := facts[name]
		words := append(f.Strings(), f.Text) // Redis 6 returns the patterns as a list, and 6.0 has no channels field
		return slices.Contains(words, "*") || slices.Contains(words, sign+"*") || name == "channels" && f.Kind == 0
	}
	a.known = true
	for _, name := range []string{"commands", "keys", "channels", "selectors"} {
		a.rules += fmt.Sprintln(facts[name])
	}
	a.needsNoPassword = slices.Contains(flags, "on") && slices.Contains(flags, "nopass")
	a.all = strings.TrimSpace(facts["commands"].Text) == "+@all" && every("keys", "~") && every("channels", "&")
	return a, true
}

// rightsAsker returns the connections on which to run ACL GETUSER to look up the user of s. It prefers
// connections logged in as the proxy's own user, and returns s if that user was denied the command.
func (s *queueSet) rightsAsker() *queueSet {
	if own := s.loop.queueSetFor(sessionKey{Selection: defaults, cred: s.loop.engine.own, stripe: s.key.queryStripe()}); !own.mayNotAsk() {
		return own
	}
	return s
}

// mayNotAsk reports whether the user that these connections log in as was recently denied ACL GETUSER.
func (s *queueSet) mayNotAsk() bool { return !s.rights.known && s.knowsRights() }

// noteRefusedAsker records that this set's user may not run ACL GETUSER, if the parsed reply shows a
// denial. The proxy then tries the command as another user.
func (s *queueSet) noteRefusedAsker(a userRights) {
	if !a.known {
		a.askedAt, a.userChanges = s.loop.engine.clock.now(), s.userChanges()
		s.rights = a
	}
}

// hasMastersRights reports whether the replica gives the node queue's user the same ACL permissions as the master does.
// It starts a new comparison if the last one is outdated.
func (nq *nodeQueue) hasMastersRights() bool {
	now := max(1, nq.loop.engine.clock.coarse())
	if nq.rights.Due(nq.set.userChanges(), now) {
		nq.compareRights(now)
	}
	return nq.rights.Allows(now) || !nq.rights.Differs() && nq.pool.master.isDown()
}

// compareRights sends ACL GETUSER to the master and to the replica, and records in nq.rights whether the user's
// rules match.
func (nq *nodeQueue) compareRights(now uint64) {
	by := nq.set.rightsAsker()
	pool := by.to(nq.shard)
	here, there := pool.master, pool.replica(pool.replicas, nq.node.addr)
	switch {
	case !there.ready():
		there.dialReplica()
		return
	case !here.ready() && (here.isDown() || here.fifo.len() > 0):
		return
	case by == nq.set && by.mayNotAsk():
		nq.rights.Ask(now)(true)
		return
	}
	answer := nq.rights.Ask(now)
	var told []userRights
	ask := func(at *nodeQueue) {
		at.pushOwn(resp.AppendCommand(nil, "ACL", "GETUSER", nq.set.key.cred.UserName()), 1, func(frame []byte) {
			a, answered := parseRights(frame)
			if answered {
				told = append(told, a)
				by.noteRefusedAsker(a)
			}
			if len(told) == 2 {
				answer(told[0].rules == told[1].rules || !told[0].known || !told[1].known)
			}
		}, nil)
	}
	ask(here)
	ask(there)
}

// dialReplica connects to the replica, unless a recent attempt to connect or log in has failed.
func (nq *nodeQueue) dialReplica() {
	now := nq.loop.engine.clock.coarse()
	if now > nq.node.retryAt && nq.login.MayTry(now) {
		nq.dial()
	}
}

// probedRight records whether the nodes accept a command from a user.
type probedRight struct {
	denied      bool
	askedAt     uint64 // 0 if never
	userChanges uint64
}

func (s probedRight) isFresh(eng *Engine) bool {
	return s.askedAt != 0 && eng.clock.now()-s.askedAt < askAgainAfter && s.userChanges == eng.userChanges.Load()
}

func (eng *Engine) denial() probedRight {
	return probedRight{true, eng.clock.now(), eng.userChanges.Load()}
}
