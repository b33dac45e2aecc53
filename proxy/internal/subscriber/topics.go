package subscriber

import (
	"slices"
	"strings"

	"holdfast/backend/dense"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/reload"
)

// Kind tells channels, patterns and shard channels apart.
type Kind int

// The kinds, in the order of reload.Names.
const (
	Channels Kind = iota
	Patterns
	ShardChannels
)

// Subscribe returns the name of the command that subscribes to this kind.
func (k Kind) Subscribe() string { return [...]string{"SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"}[k] }

// Unsubscribe returns the name of the command that unsubscribes from this kind.
func (k Kind) Unsubscribe() string {
	return [...]string{"UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE"}[k]
}

// Named returns the topic of this kind with the name.
func (k Kind) Named(name string) Topic { return Topic{k, name} }

// Topic is a channel, a pattern or a shard channel.
type Topic struct {
	Kind Kind
	Name string
}

// MayMatchEvents reports whether the topic may deliver keyspace events.
func (t Topic) MayMatchEvents() bool {
	const prefix = "__key"
	name := t.Name
	if i := strings.IndexAny(name, `*?[\`); i >= 0 && t.Kind == Patterns {
		name = name[:i]
	}
	return t.Kind != ShardChannels && strings.HasPrefix(name, prefix) || t.Kind == Patterns && strings.HasPrefix(prefix, name)
}

// Change is what a command of the SUBSCRIBE family does.
type Change struct {
	Kind Kind
	Add  bool
}

// Changes has the commands of the SUBSCRIBE family, by their names in lower case.
var Changes = map[string]Change{
	"subscribe": {Channels, true}, "psubscribe": {Patterns, true}, "ssubscribe": {ShardChannels, true},
	"unsubscribe": {Channels, false}, "punsubscribe": {Patterns, false}, "sunsubscribe": {ShardChannels, false},
}

// Table maps topics to values. It is indexed by Kind, and its zero value is empty.
type Table[V any] [3]dense.Map[string, V]

// Topics is a set of subscriptions.
type Topics = Table[struct{}]

// TopicsOf is the inverse of Table.Names.
func TopicsOf(names reload.Names) (s Topics) {
	for kind := range names {
		for _, name := range names[kind] {
			s.Put(Topic{Kind(kind), string(name)}, struct{}{})
		}
	}
	return s
}

// Names lists the topics in sorted order.
func (s *Table[V]) Names() (names reload.Names) {
	for kind, set := range s {
		for _, name := range slices.Sorted(set.Keys) {
			names[kind] = append(names[kind], []byte(name))
		}
	}
	return names
}

// Len returns the number of topics.
func (s *Table[V]) Len() int { return s[Channels].Len() + s[Patterns].Len() + s[ShardChannels].Len() }

// Of returns the value of a topic, or the zero value.
func (s *Table[V]) Of(t Topic) V { return s[t.Kind].Get(t.Name) }

// Has reports whether the topic is listed.
func (s *Table[V]) Has(t Topic) bool { return s[t.Kind].Has(t.Name) }

// Put sets the value of a topic.
func (s *Table[V]) Put(t Topic, v V) { s[t.Kind].Put(t.Name, v) }

// Remove deletes a topic.
func (s *Table[V]) Remove(t Topic) { s[t.Kind].Delete(t.Name) }

// Apply adds a topic with the zero value, or removes it.
func (s *Table[V]) Apply(c Change, name string) {
	if c.Add {
		s.Put(c.Kind.Named(name), *new(V))
	} else {
		s.Remove(c.Kind.Named(name))
	}
}

// All iterates over the topics and their values.
func (s *Table[V]) All(yield func(Topic, V) bool) {
	for kind, set := range s {
		for name, v := range set.All {
			if !yield(Topic{Kind(kind), name}, v) {
				return
			}
		}
	}
}

// HearsEvents reports whether a topic may deliver keyspace events.
func (s *Table[V]) HearsEvents() bool {
	for t := range s.All {
		if t.MayMatchEvents() {
			return true
		}
	}
	return false
}

// Requests iterates over the requests that subscribe to the topics, each with its number of replies.
func (s *Table[V]) Requests(yield func([]byte, int) bool) {
	for kind, set := range s {
		if set.Len() > 0 && !yield(resp.AppendCommand(nil, slices.AppendSeq([]string{Kind(kind).Subscribe()}, set.Keys)...), set.Len()) {
			return
		}
	}
}
