package engine

import (
	"bytes"
	"fmt"
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/subscriber"
)

// change handles a command of the SUBSCRIBE family. It returns false if the request has to wait.
func (s *sharedSubscriptions) change(cmd *command.Command, args [][]byte) bool {
	c, what := s.client, subscriber.Changes[cmd.Name]
	if c.pending > 0 {
		return false
	}
	x := &subscriptionChange{client: c, cmd: cmd, kind: what.Kind, hub: s.nextHub(firstTopic(cmd, args)), names: copyArgs(args[1:])}
	begin := x.unsubscribe
	if what.Add {
		nq := x.nextFeed().nq
		if fits, expired := c.fitsHold(nq); !fits {
			return expired && c.reply(nq.unavailableReply())
		}
		begin = x.subscribe
	}
	c.suspend()
	c.shared, x.muted = s, c.muted()
	begin()
	return true
}

// subscriptionChange is a command of the SUBSCRIBE family that is in progress. Its client waits for it.
type subscriptionChange struct {
	client *client
	hub    *hub
	cmd    *command.Command
	kind   subscriber.Kind
	names  []string // the topics that have not been confirmed to the client yet
	muted  bool     // CLIENT REPLY suppresses an error; confirmations count as messages

	deadline   *netio.Timer   // fires after hold-timeout
	publishers *newSubscriber // delays publishers while the first connection is opened; may be nil
	refusal    string         // the last redirect, for the error after hold-timeout
}

// subscribe begins with the masters that only contribute keyspace events, so that no event is missed after
// the confirmation. Each name in s.names counts as one subscriber of its topic.
func (s *subscriptionChange) subscribe() {
	h, l := s.hub, s.client.loop
	var others []*nodeQueue
	for _, name := range s.names {
		t := s.kind.Named(name)
		h.want(t)
		for _, sh := range h.shards(t) {
			if b := h.feed(sh); sh != h.mainShard(t) {
				h.subscribe(b, t)
				if !slices.Contains(others, b.nq) {
					others = append(others, b.nq)
				}
			}
		}
	}
	s.publishers = s.nextFeed().nq.awaitNewSubscriber()
	l.askEach(others, pingRequest, func([]byte) {
		s.deadline = l.io.After(l.engine.cfg.HoldTimeout, s.expire)
		s.send()
	})
}

// nextFeed returns the connection to the main shard of the first unconfirmed topic.
func (s *subscriptionChange) nextFeed() *broadcast {
	return s.hub.feed(s.hub.mainShard(s.kind.Named(s.names[0])))
}

// nextBatch returns the leading names that fit into one request. In a cluster, shard channels must share a slot.
func (s *subscriptionChange) nextBatch() []string {
	if s.kind == subscriber.ShardChannels && s.hub.view != nil {
		slot := cluster.Slot([]byte(s.names[0]))
		if end := slices.IndexFunc(s.names, func(name string) bool { return cluster.Slot([]byte(name)) != slot }); end > 0 {
			return s.names[:end]
		}
	}
	return s.names
}

// send asks a master for the next topics, even if the hub has them, because the master checks the user's
// permission. It finishes the command if there is nothing left to ask for.
func (s *subscriptionChange) send() {
	if len(s.names) == 0 || s.client.closed {
		s.endSubscribe(nil)
		return
	}
	b, batch := s.nextFeed(), s.nextBatch()
	if s.hub.view == nil { // no redirect is possible, so the feed can list the topics now, which makes publishers wait for it at a failover
		for _, name := range batch {
			s.hub.record(b, s.kind.Named(name))
		}
	}
	request := resp.AppendCommand(nil, append([]string{s.cmd.Name}, batch...)...)
	lastRefusal := b.nq.login.RefusedAt()
	b.nq.pushOwn(request, len(batch), func(reply []byte) {
		if reply[0] == '-' {
			s.refused(reply)
			return
		}
		s.confirmed(b, s.kind.Named(batch[0]))
		if batch = batch[1:]; len(batch) == 0 {
			s.send()
		}
	}, func() {
		s.client.loop.io.Post(func() { s.retry(b.nq.login.RefusedAfter(lastRefusal, b.nq.loop.engine.clock.now())) })
	})
	b.nq.fifo.last().extra.origin.client = s.client
}

func (s *subscriptionChange) refused(reply []byte) {
	if s.hub.view == nil || !isRedirect(reply) {
		s.endSubscribe(reply)
		return
	}
	s.refusal = string(bytes.TrimSpace(reply[1:]))
	s.hub.view.noteRedirect(noSlot)
	s.client.loop.io.After(subscribeRetry, s.send)
}

// retry continues after a node queue has dropped the request. It queues the request again at once, so that the next master gets
// it before publishers continue. refusal is the error with which the master has meanwhile rejected the login, or nil.
func (s *subscriptionChange) retry(refusal []byte) {
	if refusal == nil || s.deadline == nil {
		s.send()
		return
	}
	s.endSubscribe(refusal)
	if bytes.HasPrefix(refusal, []byte("-WRONGPASS ")) || bytes.HasPrefix(refusal, []byte("-NOAUTH ")) {
		s.client.logOut()
	}
}

// confirmed handles a master's confirmation, which may arrive after the client has stopped waiting.
func (s *subscriptionChange) confirmed(b *broadcast, t topic) {
	c, h := s.client, s.hub
	if !h.topics.Has(t) {
		b.unsubscribe(t)
		return
	}
	h.record(b, t)
	h.answered(b, t, ok)
	h.place(t) // the layout may have changed meanwhile
	if len(s.names) == 0 || c.closed {
		return
	}
	c.shared.join(h, t)
	s.names = s.names[1:]
	h.release(t)
	c.write(c.subscriptionReply(s.cmd, &t.Name, c.shared.countOf(t.Kind)))
}

// expire runs after hold-timeout. Outside a cluster, a master that is merely slow gets as long as for any request.
func (s *subscriptionChange) expire() {
	why, l := s.refusal, s.client.loop
	if s.hub.view == nil && s.nextFeed().nq.ready() {
		s.deadline = l.io.After(max(l.engine.cfg.HoldTimeout, subscribeRetry), s.expire)
		return
	}
	if why == "" {
		why = s.nextFeed().nq.whyNotReady()
	}
	l.stats.Unavailable++
	s.endSubscribe(appendError(fmt.Sprintf("UNAVAILABLE no master took this request within %s: %s", l.engine.cfg.HoldTimeout, why)))
}

// endSubscribe gives up the unconfirmed topics and finishes the command. Only the first call has an effect.
func (s *subscriptionChange) endSubscribe(failure []byte) {
	if s.deadline == nil {
		return
	}
	s.deadline.Stop()
	s.publishers.end()
	for _, name := range s.names {
		s.hub.release(s.kind.Named(name))
	}
	s.deadline, s.names = nil, nil
	s.finish(failure)
}

// unsubscribe has a master check the user's permission on an unused channel, and then leaves the topics. The
// round trip also delivers the messages that were published before the request. Without a master, any user may leave.
func (s *subscriptionChange) unsubscribe() {
	asked := s.connectedFeeds()
	if sh := s.hub.set.anyMaster().shard; len(asked) == 0 && sh.serves {
		asked = append(asked, s.hub.feed(sh).nq)
	}
	s.client.loop.askEach(asked[:min(1, len(asked))], s.probe(), func(failure []byte) {
		if s.client.closed || failure != nil && refusesUser(failure) {
			s.finish(failure)
		} else {
			s.leave()
		}
	})
	if len(asked) > 0 && !asked[0].closed {
		asked[0].fifo.last().extra.origin = origin{s.client, true}
	}
}

// probe returns a request without effect that needs the same permission as the client's command.
func (s *subscriptionChange) probe() []byte {
	return resp.AppendCommand(nil, s.kind.Unsubscribe(), unusedChannel)
}

// leave confirms the command once the masters have ended the subscriptions, so that a later PUBLISH does
// not count the client.
func (s *subscriptionChange) leave() {
	c := s.client
	confirmations := c.shared.leaveNamed(s.cmd, s.kind, s.names)
	busy := slices.DeleteFunc(s.connectedFeeds(), func(nq *nodeQueue) bool { return nq.fifo.len() == 0 })
	c.loop.askEach(busy, s.probe(), func([]byte) {
		c.write(confirmations)
		s.finish(nil)
	})
}

func (s *subscriptionChange) connectedFeeds() (connected []*nodeQueue) {
	for b := range s.hub.feeds {
		if b.nq.ready() {
			connected = append(connected, b.nq)
		}
	}
	return connected
}

// finish sends the client an error, if there is one, and lets it continue with its next request.
func (s *subscriptionChange) finish(failure []byte) {
	c := s.client
	if failure != nil && !s.muted {
		c.write(failure)
	}
	shared := c.shared
	c.shared = shared.orNil()
	c.proceed()
	if shared != nil && shared.afterChange != nil {
		shared.afterChange()
	}
	c.checkOutputLimit()
}

// askEach sends a request through each node queue, and calls then exactly once, with one of the error replies or nil.
// It waits at most connect-timeout for the replies, so that a dead shard does not block the caller.
func (l *loop) askEach(queues []*nodeQueue, request []byte, then func(failure []byte)) {
	left := len(queues)
	if left == 0 {
		then(nil)
		return
	}
	var failure []byte
	deadline := l.io.After(l.engine.cfg.ConnectTimeout, func() {
		left = 0
		then(failure)
	})
	answered := func(reply []byte) {
		if reply[0] == '-' {
			failure = bytes.Clone(reply)
		}
		if left--; left == 0 {
			deadline.Stop()
			then(failure)
		}
	}
	var ask func(nq *nodeQueue)
	ask = func(nq *nodeQueue) {
		if nq.closed {
			answered(ok)
		} else if left > 0 { // a lost connection drops the request, so it is repeated
			nq.pushOwn(request, 1, answered, func() { l.io.After(subscribeRetry, func() { ask(nq) }) })
		}
	}
	for _, nq := range queues {
		ask(nq)
	}
}
