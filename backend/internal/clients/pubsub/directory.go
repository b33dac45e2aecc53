package pubsub

import (
	"bytes"
	"math/bits"
	"slices"
	"sort"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/dense"
)

// directory lists the messages of a chunk by channel, so that a replay need not read those of other subscribers.
// Replays build and share it, so it costs PUBLISH nothing. It takes about 8 bytes for each message, and numbers them
// from 0.
type directory struct {
	size     int            // bytes of the chunk that it covers
	offsets  []uint32       // of each message in the chunk
	previous []int16        // for each message, the one before it on its channel, or -1
	latest   [kinds][]int16 // the last message of each channel and of each shard channel, sorted by name
}

// wildcards are the bytes that end the literal prefix of a pattern.
const wildcards = `*?[\`

const (
	fewMessages = 32 // a replay reads so many faster than it selects among them
	fewChannels = 4  // a pattern is compared with so many faster than a matchCache stores the result
)

// updateDirectory adds the chunk's new messages to its directory, and returns their number. It leaves out a few that
// have arrived since the last update, because each update outdates the matchCache for this chunk.
func (c *chunk) updateDirectory() (added int) {
	if c.directory == nil {
		c.directory = new(directory)
	}
	d := c.directory
	if added = c.count - len(d.offsets); added <= fewMessages && d.size > 0 {
		return 0
	}
	d.offsets, d.previous = slices.Grow(d.offsets, added), slices.Grow(d.previous, added)
	for d.size < len(c.data) {
		m, next := c.read(c.index + uint64(d.size))
		k, number, previous := channelKind(m.Shard), int16(len(d.offsets)), int16(-1)
		if i, found := c.search(k, m.Channel); found {
			previous, d.latest[k][i] = d.latest[k][i], number
		} else {
			d.latest[k] = slices.Insert(d.latest[k], i, number)
		}
		d.offsets, d.previous, d.size = append(d.offsets, uint32(d.size)), append(d.previous, previous), int(next-c.index)
	}
	return added
}

// channel returns the channel of a message in the directory.
func (c *chunk) channel(number int16) []byte {
	m, _ := c.read(c.index + uint64(c.directory.offsets[number]))
	return m.Channel
}

// search returns where a channel is, or would be, in directory.latest[k].
func (c *chunk) search(k Kind, channel []byte) (i int, found bool) {
	return slices.BinarySearchFunc(c.directory.latest[k], 0, func(number int16, _ int) int { return bytes.Compare(c.channel(number), channel) })
}

// candidates returns the part of directory.latest that has the channels with the pattern's literal prefix.
func (c *chunk) candidates(pattern string) []int16 {
	if i := strings.IndexAny(pattern, wildcards); i >= 0 {
		pattern = pattern[:i]
	}
	prefix := []byte(pattern)
	first, _ := c.search(Channels, prefix)
	rest := c.directory.latest[Channels][first:]
	return rest[:sort.Search(len(rest), func(i int) bool { return !bytes.HasPrefix(c.channel(rest[i]), prefix) })]
}

// messageSet has a bit for each message of a directory.
type messageSet [chunkMessages/64 + 1]uint64

// addChannel adds a message and the earlier ones of its channel.
func (s *messageSet) addChannel(d *directory, number int16) {
	for ; number >= 0; number = d.previous[number] {
		s[number/64] |= 1 << (number % 64)
	}
}

// matchCache remembers which messages of a directory a pattern matches, or nil for none. Without it, each subscriber
// of a pattern like "*:alerts" would compare it with every channel.
type matchCache struct {
	sets map[matchKey]*messageSet
	size int // estimated, in bytes
}

type matchKey struct {
	end     uint64 // the index after the directory's last message, which identifies the directory and its size
	pattern string
}

// matchCacheSize is the size in bytes at which a matchCache forgets everything.
const matchCacheSize = LogSize / 2

// match returns the messages in the directory of c that pattern matches, and the number of comparisons.
func (m *matchCache) match(c *chunk, pattern string) (set *messageSet, work int) {
	key := matchKey{c.index + uint64(c.directory.size), pattern}
	if set, known := m.sets[key]; known {
		return set, 1
	}
	candidates, size := c.candidates(pattern), 80+len(pattern)
	for _, number := range candidates {
		if command.Match([]byte(pattern), c.channel(number), false) {
			if set == nil {
				set, size = new(messageSet), size+8*len(set)
			}
			set.addChannel(c.directory, number)
		}
	}
	if len(candidates) > fewChannels && size < matchCacheSize {
		if m.size += size; m.sets == nil || m.size > matchCacheSize {
			m.sets, m.size = map[matchKey]*messageSet{}, size
		}
		m.sets[key] = set
	}
	return set, 1 + len(candidates)
}

// selection holds the messages of one chunk that concern a subscriber. Its methods return the work that they have done.
type selection struct {
	end      uint64 // it says nothing about the messages from this index on, which the directory lacked
	chunkEnd uint64 // the index after the chunk's capacity
	messages messageSet
	compared int      // how many of the subscriber's patterns have been added
	patterns []string // those of them that match a message
}

// begin selects the messages of c that the subscriber gets for its channels. The replay is at index.
func (s *selection) begin(c *chunk, index uint64, subs *Subscriptions) (work int) {
	work = 1 + c.updateDirectory()
	d := c.directory
	*s = selection{end: c.index + uint64(d.size), chunkEnd: c.index + uint64(cap(c.data)), patterns: s.patterns[:0]}
	if few := len(d.offsets) - fewMessages; few > 0 && index >= c.index+uint64(d.offsets[few]) {
		s.end = index
		return work
	}
	for _, k := range [...]Kind{Channels, Shards} {
		names, latest := subs.names[k], d.latest[k]
		work += min(names.Len(), len(latest))
		if names.Len() < len(latest) {
			for name := range names.All {
				if i, found := c.search(k, []byte(name)); found {
					s.messages.addChannel(d, latest[i])
				}
			}
			continue
		}
		for _, number := range latest {
			if names.Has(dense.View(c.channel(number))) {
				s.messages.addChannel(d, number)
			}
		}
	}
	return work
}

// addPattern selects the messages that the subscriber's next pattern matches.
func (s *selection) addPattern(c *chunk, pattern string, cache *matchCache) (work int) {
	set, work := cache.match(c, pattern)
	if s.compared++; set != nil {
		s.patterns = append(s.patterns, pattern)
		for i, word := range set {
			s.messages[i] |= word
		}
	}
	return work
}

// next returns the index of the first selected message from index on, or s.end if there is none before that.
func (s *selection) next(c *chunk, index uint64) uint64 {
	offsets := c.directory.offsets
	for number, _ := slices.BinarySearch(offsets, uint32(index-c.index)); number < len(offsets); number += 64 - number%64 {
		if word := s.messages[number/64] >> (number % 64); word != 0 {
			return min(c.index+uint64(offsets[number+bits.TrailingZeros64(word)]), s.end)
		}
	}
	return s.end
}
