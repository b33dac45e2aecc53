package pubsub

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/backend/protocol"
)

func at(offset int) protocol.Position { return protocol.Position{Epoch: 1, Offset: uint64(offset)} }

func replayAll(l *Log, c protocol.Cursor, s *Subscriptions) (out []byte, err error) {
	r, err := l.Replay(c)
	for done := err != nil; !done; {
		out, done, err = r.Step(out, 2, s)
	}
	return out, err
}

// Wherever a connection is cut, a replay from the log of the master or of a replica sends the remaining frames.
func TestReplayContinuesLiveDelivery(t *testing.T) {
	r, hub, subs := rand.New(rand.NewPCG(1, 2)), NewHub[int](), new(Subscriptions)
	hub.Subscribe(0, subs, Channels, "ab")
	hub.Subscribe(0, subs, Shards, "b")
	for _, pattern := range []string{"a*", "*b", "?b", "b"} {
		hub.Subscribe(0, subs, Patterns, pattern)
	}
	var master, replica Log
	master.Begin(at(0))
	replica.Begin(at(0))
	var frames [][]byte
	var cursors []protocol.Cursor
	var framesBefore []int
	for unit := range 60 {
		cursors, framesBefore = append(cursors, protocol.Cursor{Position: at(10 * unit), Log: master.ID(), Index: master.End()}), append(framesBefore, len(frames))
		for i := range r.IntN(4) {
			m := Message{At: at(10 * unit), Shard: r.IntN(3) == 0, Channel: []byte([]string{"ab", "b", "c"}[r.IntN(3)])}
			m.Payload = fmt.Append(make([]byte, r.IntN(2)*r.IntN(2)*r.IntN(80<<10)), unit, i)
			master.Append(m)
			m.At.Offset += 9
			replica.Append(m)
			hub.Publish(m.Channel, m.Shard, func(_ int, k Kind, pattern string) {
				frames = append(frames, AppendMessage(nil, 2, k, pattern, m.Channel, m.Payload))
			})
		}
	}
	for i, c := range cursors {
		left := frames[framesBefore[i]:]
		received := r.IntN(len(left) + 1)
		for name, l := range map[string]*Log{"master": &master, "replica": &replica} {
			c.Messages = uint64(received)
			if got, err := replayAll(l, c, subs); err != nil || !bytes.Equal(got, bytes.Join(left[received:], nil)) {
				t.Fatalf("the %s replays other frames after unit %d and %d frames: %v", name, i, received, err)
			}
			c.Messages = uint64(len(left) + 1)
			if _, err := replayAll(l, c, subs); !errors.Is(err, ErrAhead) {
				t.Fatalf("the %s accepts a subscriber that is ahead: %v", name, err)
			}
		}
	}
}

func TestLogRefusesWhatItLacks(t *testing.T) {
	fill := func(size, n int) func(*Log) {
		return func(l *Log) {
			for i := range n {
				l.Append(Message{At: at(10 + i), Payload: make([]byte, size)})
			}
		}
	}
	for name, lose := range map[string]func(*Log){
		"overflow":      fill(1<<20, 17),
		"large message": fill(LogSize/2, 1),
		"reset":         func(l *Log) { l.Reset(); l.Begin(at(11)) },
		"later epoch":   func(l *Log) { l.Reset(); l.Begin(protocol.Position{Epoch: 2, Offset: 10}) },
	} {
		var l Log
		l.Begin(at(10))
		own := protocol.Cursor{Position: at(10), Log: l.ID()}
		running, err := l.Replay(own)
		if lose(&l); err != nil || l.size > LogSize {
			t.Fatalf("%s: %v, %d bytes", name, err, l.size)
		}
		_, ownErr := l.Replay(own)
		_, otherErr := l.Replay(protocol.Cursor{Position: at(10)})
		_, _, stepErr := running.Step(nil, 2, new(Subscriptions))
		if ownErr == nil || otherErr == nil || stepErr == nil {
			t.Errorf("%s: got %v, %v and %v", name, ownErr, otherErr, stepErr)
		}
		if _, err := l.Replay(protocol.Cursor{Position: protocol.Position{Epoch: 2, Offset: 99}}); err != nil {
			t.Errorf("%s: a later cursor got %v", name, err)
		}
	}
}

func TestEventsOfAnotherMaster(t *testing.T) {
	const none, removal, change, read = protocol.NoEvents, protocol.EventsAtRemoval, protocol.EventsAtChange, protocol.EventsAtRead
	for _, c := range []struct {
		after         string // commands after the cursor
		theirs, ours  protocol.EventLevel
		drained, want bool
	}{
		{"set del", none, none, false, false},
		{"", change, change, false, false},
		{"set", removal, removal, false, false},
		{"unlink set", removal, none, false, true},
		{"del", none, removal, false, true},
		{"set", change, none, false, true},
		{"set", none, change, false, true},
		{"", read, read, false, true},
		{"", read, read, true, false},
	} {
		var changes Changes
		changes.Note("del", at(9), c.ours)
		for _, name := range strings.Fields(c.after) {
			changes.Note(name, at(10), c.ours)
		}
		if got := changes.MayHaveEvents(protocol.Cursor{Position: at(10), Events: c.theirs, Drained: c.drained}, 2); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func BenchmarkLogAppend(b *testing.B) {
	var l Log
	m := Message{At: at(1), Channel: []byte("c"), Payload: make([]byte, 64)}
	b.ReportAllocs()
	for b.Loop() {
		l.Append(m)
	}
}
