package sessions

import (
	"fmt"
	"slices"
	"strings"
)

// Indexes of subscriptionKinds.
const (
	channels = iota
	patterns
	shardChannels
)

var subscriptionKinds = [...]struct {
	subscribe, unsubscribe, publish string
	names                           []string
}{
	channels:      {"SUBSCRIBE", "UNSUBSCRIBE", "PUBLISH", []string{"#c1", "#c2", commonChannel}},
	patterns:      {"PSUBSCRIBE", "PUNSUBSCRIBE", "PUBLISH", []string{"#c1*", "#p*"}},
	shardChannels: {"SSUBSCRIBE", "SUNSUBSCRIBE", "SPUBLISH", []string{"#c1", "#s"}},
}

const (
	commonChannel   = "#common" // the session's listener connection also subscribes to this channel
	keyspacePattern = "__keyspace@*__:#event:*"
)

func (g *generator) subscribe() {
	kind := g.IntN(len(subscriptionKinds))
	names := make([]string, 1+g.IntN(2))
	for i := range names {
		names[i] = pick(g, subscriptionKinds[kind].names...)
	}
	g.subscribeTo(kind, names...)
}

func (g *generator) subscribeToKeyspace() { g.subscribeTo(patterns, keyspacePattern) }

func (g *generator) subscribeTo(kind int, names ...string) {
	g.send(subject, subscriptionKinds[kind].subscribe, strings.Join(names, " ")).frames = len(names)
	for _, name := range names {
		if !slices.Contains(g.subscriptions[kind], name) {
			g.subscriptions[kind] = append(g.subscriptions[kind], name)
		}
	}
	g.keyspace = g.keyspace || g.hearsKeyspace()
}

// unsubscribe ends one subscription, or all subscriptions of one kind (channels, patterns or shard
// channels). If possible, it then publishes to check that the messages have stopped.
func (g *generator) unsubscribe() {
	kind := g.IntN(len(subscriptionKinds))
	command, had := subscriptionKinds[kind].unsubscribe, g.subscriptions[kind]
	if len(had) > 0 && g.chance(50) {
		g.send(subject, command, had[0])
		g.subscriptions[kind] = had[1:]
	} else {
		g.send(subject, command).frames = max(1, len(had))
		g.subscriptions[kind] = nil
	}
	if len(had) > 0 && g.responsive() {
		g.publishTo(kind, had[0])
	}
}

// connectListener opens the session's listener connection, unless it is already open, and subscribes
// it to invalidations and to commonChannel.
func (g *generator) connectListener() {
	if g.listens {
		return
	}
	g.listens = true
	g.send(listener, "HELLO", pick(g, "2", "3"))
	g.send(listener, "CLIENT ID")
	g.call(listener, "SUBSCRIBE __redis__:invalidate", commonChannel).frames = 2
}

func (g *generator) publish() {
	for _, kind := range g.Perm(len(subscriptionKinds)) {
		if names := g.subscriptions[kind]; len(names) > 0 {
			g.publishTo(kind, pick(g, names...))
			return
		}
	}
}

// publishTo generates test steps that write a key, trigger a Pub/Sub message for the named
// subscription, and read the key once the message has arrived. The message is published in the same
// pipeline or script as the write, or is the write's keyspace notification.
func (g *generator) publishTo(kind int, name string) {
	if name == commonChannel {
		g.connectListener()
	}
	since := g.prepareCause()
	command, channel, key := subscriptionKinds[kind].publish, strings.TrimSuffix(name, "*"), g.unique("#own:")
	traits := publishes
	if !slices.Contains(g.subscriptions[kind], name) {
		traits |= afterUnsubscribe
	}
	// A script's message may have to cross the cluster bus, which drops messages while nodes reconnect.
	overUnreliableBus := g.script.kind == Cluster && g.event != "" && kind != shardChannels
	switch {
	case name == keyspacePattern:
		key = g.unique("#event:")
		g.send(writer, "INCR", key)
	case g.chance(25) && !overUnreliableBus:
		script := "redis.call('incr',KEYS[1]);return(redis.call(unpack(ARGV)))"
		g.send(writer, "EVAL", script, "1", key, command, channel, g.unique("m")).traits = traits
	default:
		g.send(writer, "INCR", key)
		for range 1 + g.IntN(3) {
			g.send(writer, command, channel, g.unique("m")).traits = traits
		}
	}
	g.readEffect(subject, key, since)
	g.cover("read after a message")
	if name == commonChannel {
		g.add(step{op: opCollect, role: listener, since: since})
	}
}

// prepareCause generates the test steps that precede a write that triggers Pub/Sub messages. They wait
// for the main connection's replies, and select that connection's database on the two helper
// connections (writer and reader). It returns the index of the next step.
func (g *generator) prepareCause() int {
	g.settle()
	g.follow(writer)
	g.follow(reader)
	return g.next()
}

// readEffect generates test steps that wait for the messages triggered by a write to key and then read
// the key at once, without waiting for the reply to the write.
func (g *generator) readEffect(receiver role, key string, since int) {
	g.add(step{op: opCollect, role: receiver, since: since})
	g.call(reader, "GET", key).traits = afterMessage
	g.receive(writer)
}

// expire lets several keys expire one after the other.
func (g *generator) expire() {
	const keys, eventsPerKey = 4, 2 // each key causes a "set" and an "expired" notification
	since, key := g.prepareCause(), ""
	for range keys {
		key = g.unique("#event:")
		g.send(writer, "SET", key, "v PX", fmt.Sprint(1+g.IntN(50)))
	}
	g.receive(writer)
	g.add(step{op: opCollect, role: subject, since: since, messages: keys * eventsPerKey})
	g.call(reader, "GET", key).traits = afterMessage
	g.cover("expiry events")
}
