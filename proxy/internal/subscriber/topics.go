package subscriber

import (
	"maps"
	"slices"
	"strings"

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

// MayMatchEvents reports whether a channel or pattern may deliver keyspace events.
func (k Kind) MayMatchEvents(name string) bool {
	const prefix = "__key"
	if k == Patterns {
		if i := strings.IndexAny(name, `*?[\`); i >= 0 {
			name = name[:i]
		}
		return strings.HasPrefix(name, prefix) || strings.HasPrefix(prefix, name)
	}
	return k == Channels && strings.HasPrefix(name, prefix)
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

// Topics is a set of subscriptions, indexed by Kind.
type Topics [3]map[string]struct{}

// TopicsOf is the inverse of Topics.Names.
func TopicsOf(names reload.Names) (t Topics) {
	for kind := range names {
		for _, name := range names[kind] {
			t.Apply(Change{Kind(kind), true}, string(name))
		}
	}
	return t
}

// Names lists the subscriptions in sorted order.
func (t Topics) Names() (names reload.Names) {
	for kind, set := range t {
		for _, name := range slices.Sorted(maps.Keys(set)) {
			names[kind] = append(names[kind], []byte(name))
		}
	}
	return names
}

// Len returns the number of subscriptions.
func (t *Topics) Len() int { return len(t[Channels]) + len(t[Patterns]) + len(t[ShardChannels]) }

// Apply adds or removes a subscription.
func (t *Topics) Apply(c Change, name string) {
	switch set := t[c.Kind]; {
	case !c.Add:
		delete(set, name)
	case set == nil:
		t[c.Kind] = map[string]struct{}{name: {}}
	default:
		set[name] = struct{}{}
	}
}

// All iterates over the subscriptions.
func (t Topics) All(yield func(Kind, string) bool) {
	for kind, set := range t {
		for name := range set {
			if !yield(Kind(kind), name) {
				return
			}
		}
	}
}

// HearsEvents reports whether a subscription may deliver keyspace events.
func (t Topics) HearsEvents() bool {
	for kind, name := range t.All {
		if kind.MayMatchEvents(name) {
			return true
		}
	}
	return false
}

// Requests iterates over the requests that make the subscriptions, each with its number of replies.
func (t Topics) Requests(yield func([]byte, int) bool) {
	for kind, set := range t {
		if len(set) > 0 && !yield(resp.AppendCommand(nil, slices.AppendSeq([]string{Kind(kind).Subscribe()}, maps.Keys(set))...), len(set)) {
			return
		}
	}
}
