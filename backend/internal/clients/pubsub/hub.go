// Package pubsub tracks which clients subscribe to which channels and patterns. It finds a message's
// recipients and encodes the message; the caller sends it. A Log keeps the latest messages, from which a
// subscriber that has lost its connection gets a Replay.
package pubsub

import (
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/dense"
	"holdfast/backend/resp"
)

// Kind is one of the three families of subscriptions.
type Kind int

// The kinds of subscription.
const (
	Channels Kind = iota // SUBSCRIBE
	Patterns             // PSUBSCRIBE
	Shards               // SSUBSCRIBE
	kinds
)

// words holds the message type names for each kind of subscription.
var words = [kinds]struct{ message, subscribe, unsubscribe string }{
	Channels: {"message", "subscribe", "unsubscribe"},
	Patterns: {"pmessage", "psubscribe", "punsubscribe"},
	Shards:   {"smessage", "ssubscribe", "sunsubscribe"},
}

// Message returns the type name with which a published message is delivered: "message", "pmessage" or
// "smessage".
func (k Kind) Message() string { return words[k].message }

// Confirmation returns the first word of the reply to a command that begins or ends a
// subscription.
func (k Kind) Confirmation(subscribed bool) string {
	if subscribed {
		return words[k].subscribe
	}
	return words[k].unsubscribe
}

// Subscriptions holds one client's channels and patterns. The zero value is empty.
type Subscriptions struct {
	names  [kinds]dense.Set[string]
	events int // how many of them may match keyspace events
}

// HearsEvents reports whether the client may receive keyspace events.
func (s *Subscriptions) HearsEvents() bool { return s.events > 0 }

// Len returns the number of the client's subscriptions of kind k.
func (s *Subscriptions) Len(k Kind) int { return s.names[k].Len() }

// Count returns the subscription count for the reply to a subscribe or unsubscribe command of kind k.
// As in Redis, channels and patterns are counted together, and shard channels separately.
func (s *Subscriptions) Count(k Kind) int {
	if k == Shards {
		return s.Len(Shards)
	}
	return s.Len(Channels) + s.Len(Patterns)
}

// IsOnly reports whether the channel is the client's only subscription.
func (s *Subscriptions) IsOnly(channel string) bool {
	return s.names[Channels].Has(channel) && s.Count(Channels)+s.Count(Shards) == 1
}

// Empty reports whether the client has no subscriptions.
func (s *Subscriptions) Empty() bool { return s.Len(Channels)+s.Len(Patterns)+s.Len(Shards) == 0 }

// Each calls f with every subscription. f may end the one that it is called with.
func (s *Subscriptions) Each(f func(k Kind, name string)) {
	for k, names := range s.names {
		for name := range names.All {
			f(Kind(k), name)
		}
	}
}

// Hub maps each channel and pattern to its subscribers. C identifies a client. The engine lock guards
// all methods.
type Hub[C comparable] struct {
	listeners [kinds]dense.Index[string, C]
	matching  []string // Publish reuses it for the patterns that match
}

// NewHub returns a hub without listeners.
func NewHub[C comparable]() *Hub[C] { return new(Hub[C]) }

// Subscribe subscribes client c, whose subscriptions are s, to name. It returns false if c was already
// subscribed.
func (h *Hub[C]) Subscribe(c C, s *Subscriptions, k Kind, name string) (added bool) {
	if !s.names[k].Add(name) {
		return false
	}
	if k.mayMatchEvents(name) {
		s.events++
	}
	h.listeners[k].Add(name, c)
	return true
}

// Unsubscribe ends a subscription. It returns false if there was none.
func (h *Hub[C]) Unsubscribe(c C, s *Subscriptions, k Kind, name string) (removed bool) {
	if !s.names[k].Delete(name) {
		return false
	}
	if k.mayMatchEvents(name) {
		s.events--
	}
	h.listeners[k].Remove(name, c)
	return true
}

// Publish calls send once for each subscription that matches channel, and returns the number of calls.
// For a pattern subscription, k is Patterns and pattern is set. As in Redis, every message is matched
// against all patterns. A client's calls have the same order on every node: the channel, then the patterns
// in sorted order.
func (h *Hub[C]) Publish(channel []byte, shard bool, send func(c C, k Kind, pattern string)) (receivers int) {
	k := channelKind(shard)
	for c := range h.listeners[k].Of(dense.View(channel)).All {
		send(c, k, "")
		receivers++
	}
	if shard || h.listeners[Patterns].Len() == 0 {
		return receivers
	}
	for pattern := range h.listeners[Patterns].All {
		if command.Match([]byte(pattern), channel, false) {
			h.matching = append(h.matching, pattern)
		}
	}
	slices.Sort(h.matching)
	for _, pattern := range h.matching {
		for c := range h.listeners[Patterns].Of(pattern).All {
			send(c, Patterns, pattern)
			receivers++
		}
	}
	h.matching = dense.Reuse(h.matching)
	return receivers
}

func channelKind(shard bool) Kind {
	if shard {
		return Shards
	}
	return Channels
}

// AppendMessage encodes a published message for a client that speaks RESP version proto.
func AppendMessage(b []byte, proto int, k Kind, pattern string, channel, message []byte) []byte {
	if k == Patterns {
		b = resp.AppendBulkString(resp.AppendPush(b, proto, 4), k.Message())
		b = resp.AppendBulkString(b, pattern)
	} else {
		b = resp.AppendBulkString(resp.AppendPush(b, proto, 3), k.Message())
	}
	return resp.AppendBulk(resp.AppendBulk(b, channel), message)
}

// Names returns the channels or patterns of kind k that have subscribers, and for which wanted reports true.
func (h *Hub[C]) Names(k Kind, wanted func(name string) bool) (names []string) {
	for name := range h.listeners[k].All {
		if wanted(name) {
			names = append(names, name)
		}
	}
	return names
}

// Len returns the number of channels or patterns of kind k that have subscribers.
func (h *Hub[C]) Len(k Kind) int { return h.listeners[k].Len() }

// Listeners returns the number of subscribers of a channel or pattern.
func (h *Hub[C]) Listeners(k Kind, name []byte) int { return h.listeners[k].Of(dense.View(name)).Len() }

// Bytes returns the memory that the hub takes for its channels and patterns, without the subscriptions to them.
func (h *Hub[C]) Bytes() (bytes int) {
	for k := range h.listeners {
		bytes += h.listeners[k].Bytes()
	}
	return bytes
}
