package backend

import (
	"strconv"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/internal/clients/pubsub"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// broker delivers Pub/Sub messages and keyspace notifications. The engine lock guards it.
type broker struct {
	*pubsub.Hub[*session]
	events  eventMask
	cursors cursors
}

var pubsubRows = []row{
	{"subscribe", subscribe(pubsub.Channels)},
	{"psubscribe", subscribe(pubsub.Patterns)},
	{"ssubscribe", subscribe(pubsub.Shards)},
	{"unsubscribe", unsubscribe(pubsub.Channels)},
	{"punsubscribe", unsubscribe(pubsub.Patterns)},
	{"sunsubscribe", unsubscribe(pubsub.Shards)},
	{"publish", publish(false)},
	{"spublish", publish(true)},
	{"pubsub|channels", listChannels(pubsub.Channels)},
	{"pubsub|shardchannels", listChannels(pubsub.Shards)},
	{"pubsub|numsub", countSubscribers(pubsub.Channels)},
	{"pubsub|shardnumsub", countSubscribers(pubsub.Shards)},
	{"pubsub|numpat", func(s *session, x *commands.Ctx) { x.Int(int64(s.node.hub.Len(pubsub.Patterns))) }},
}

func changesSubscriptions(c *command.Command) bool {
	switch c.Name {
	case "subscribe", "unsubscribe", "psubscribe", "punsubscribe", "ssubscribe", "sunsubscribe":
		return true
	}
	return false
}

func subscribe(kind pubsub.Kind) func(*session, *commands.Ctx) {
	return func(s *session, x *commands.Ctx) {
		if kind == pubsub.Shards && s.node.InExec {
			x.Err("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client")
			return
		}
		x.Out = s.cursors.beforeChange(x.Out)
		for _, name := range x.Args[1:] {
			s.node.expiry.grace.noteSubscriber(name)
			if s.subs == nil {
				s.subs, s.wasSubscribed = new(pubsub.Subscriptions), true
				s.subscribed.Store(true)
				s.cursors.setSubscribed(true)
			}
			if s.node.hub.Subscribe(s, s.subs, kind, string(name)) {
				s.countName(len(name), 1)
			}
			s.confirmSubscription(x, kind, true, name)
		}
		s.batch.replies += len(x.Args) - 2
	}
}

func unsubscribe(kind pubsub.Kind) func(*session, *commands.Ctx) {
	return func(s *session, x *commands.Ctx) {
		x.Out = s.cursors.beforeChange(x.Out)
		names := x.Args[1:]
		if len(names) == 0 && s.subs != nil {
			s.subs.Each(func(k pubsub.Kind, name string) {
				if k == kind {
					names = append(names, []byte(name))
				}
			})
		}
		if len(names) == 0 {
			s.confirmSubscription(x, kind, false, nil)
			return
		}
		for _, name := range names {
			s.unsubscribe(kind, string(name))
			s.confirmSubscription(x, kind, false, name)
		}
		s.batch.replies += len(names) - 1
	}
}

func (s *session) unsubscribe(kind pubsub.Kind, name string) {
	if s.subs == nil || !s.node.hub.Unsubscribe(s, s.subs, kind, name) {
		return
	}
	s.countName(len(name), -1)
	if s.subs.Empty() {
		s.subs = nil
		s.subscribed.Store(false)
		s.cursors.setSubscribed(false)
	}
}

func (s *session) unsubscribeAll() {
	if s.subs != nil {
		s.subs.Each(s.unsubscribe)
	}
}

// confirmSubscription replies that a subscription has begun or ended, along with the client's current
// number of subscriptions.
func (s *session) confirmSubscription(x *commands.Ctx, kind pubsub.Kind, subscribed bool, name []byte) {
	count := 0
	if s.subs != nil {
		count = s.subs.Count(kind)
	}
	s.batch.pushed = true
	x.Out = resp.AppendPush(x.Out, s.proto, 3)
	x.BulkString(kind.Confirmation(subscribed))
	if name == nil {
		x.Null()
	} else {
		x.Bulk(name)
	}
	x.Int(int64(count))
}

func publish(shard bool) func(*session, *commands.Ctx) {
	return func(s *session, x *commands.Ctx) {
		n := s.node
		if n.Role.Managed && !n.Unit.Leads && !x.Replaying && (n.Role.Kind == role.Master || n.roles.Demotion.Pending()) {
			x.Err(readOnlyText) // the client takes this node for the master, but the message would not reach the group's subscribers
			return
		}
		receivers := n.hub.deliver(shard, x.Args[1], x.Args[2], false)
		if !n.muted {
			n.Unit.Add(x.DBNum, x.Args) // replicate the message, because replicas have subscribers of their own
		}
		x.Int(int64(receivers))
	}
}

// deliver sends a message to the subscribers of a channel and returns how many clients got it. The
// engine lock is held.
func (b *broker) deliver(shard bool, channel, message []byte, isEvent bool) (receivers int) {
	receivers = b.Publish(channel, shard, func(s *session, kind pubsub.Kind, pattern string) {
		if s.cursors != nil {
			s.cursors.deliver(kind, pattern, channel, message, isEvent)
		} else {
			s.push(pubsub.AppendMessage(nil, s.proto, kind, pattern, channel, message))
		}
	})
	b.cursors.notePublished(shard, channel, message)
	return receivers
}

func listChannels(kind pubsub.Kind) func(*session, *commands.Ctx) {
	return func(s *session, x *commands.Ctx) {
		if len(x.Args) > 3 {
			x.Err(errUnknownSub("PUBSUB", clip(x.Args[1])))
			return
		}
		x.Strings(s.node.hub.Names(kind, func(name string) bool {
			return len(x.Args) == 2 || x.Match(x.Args[2], []byte(name), false)
		}))
	}
}

func countSubscribers(kind pubsub.Kind) func(*session, *commands.Ctx) {
	return func(s *session, x *commands.Ctx) {
		names := x.Args[2:]
		x.Array(2 * len(names))
		for _, name := range names {
			x.Bulk(name)
			x.Int(int64(s.node.hub.Listeners(kind, name)))
		}
	}
}

// eventMask describes which keyspace events are published (notify-keyspace-events).
type eventMask struct {
	keyspace, keyevent bool
	class              [128]bool
}

// level returns when the events are raised.
func (m *eventMask) level() (level protocol.EventLevel) {
	for class, on := range m.class {
		switch {
		case !on || !m.keyspace && !m.keyevent || class == 'K' || class == 'E':
		case class == int(commands.KeyMiss):
			return protocol.EventsAtRead
		case class == int(commands.Expired), class == int(commands.Evicted):
			level = max(level, protocol.EventsAtRemoval)
		default:
			level = protocol.EventsAtChange
		}
	}
	return level
}

// allEvents lists the event classes that "A" stands for in notify-keyspace-events: all except m and n
// (Redis: notify.c).
const allEvents = "g$lshzxetd"

// setEvents applies a new value of notify-keyspace-events. If events are disabled, the command
// handlers get a nil callback, so that they spend no time on events.
func (n *Node) setEvents(flags string) {
	n.hub.events = eventMask{keyspace: strings.Contains(flags, "K"), keyevent: strings.Contains(flags, "E")}
	for _, c := range strings.ReplaceAll(flags, "A", allEvents) {
		n.hub.events.class[c&127] = true
	}
	n.hub.cursors.events = n.hub.events.level()
	n.hub.cursors.renewForEvents()
	n.readLease.followRole()
	var tell func(commands.Class, string, int, []byte)
	if n.hub.events.keyspace || n.hub.events.keyevent {
		tell = n.hub.notify
	}
	for _, x := range n.allContexts() {
		x.SetNotify(tell)
	}
	n.Store.Hooks.Added = n.hub.eventHook(commands.NewKey, "new")
	n.Store.Hooks.Missed = n.hub.eventHook(commands.KeyMiss, "keymiss")
}

// eventHook returns a callback with which the store publishes a keyspace event that command handlers
// do not detect ("new" or "keymiss"). It returns nil if the event is disabled.
func (b *broker) eventHook(class commands.Class, event string) func(db int, key []byte) {
	if !b.events.keyspace && !b.events.keyevent || !b.events.class[class] {
		return nil
	}
	return func(db int, key []byte) { b.notify(class, event, db, key) }
}

// notify publishes an event of a key. The engine lock is held.
func (b *broker) notify(class commands.Class, event string, db int, key []byte) {
	if !b.events.class[class] {
		return
	}
	number := strconv.Itoa(db)
	if b.events.keyspace {
		b.deliver(false, append([]byte("__keyspace@"+number+"__:"), key...), []byte(event), true)
	}
	if b.events.keyevent {
		b.deliver(false, []byte("__keyevent@"+number+"__:"+event), key, true)
	}
}
