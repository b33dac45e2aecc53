package backend

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/internal/clients/pubsub"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/repl/replycache"
	"holdfast/backend/protocol"
)

// Inferred is the state that docs/internals/protocol.md lists under "State that a node infers".
type Inferred struct {
	At        protocol.Position
	Stream    map[string]string    // what every node has
	Confirmed uint64               // a lower bound after a snapshot
	Source    protocol.StreamPoint // of a standby; only its master counts every heartbeat
	Replies   string
	Links     map[string]InferredLink // without those of which the node knows nothing
	Messages  string                  // the frames of the channel "news"
	Gap       error                   // why Messages is not known
}

// InferredLink is a node's answer to HOLDFAST LINKPOS.
type InferredLink struct {
	Missing   uint64
	Replies   map[uint64]string
	Overtaken string
}

// Inferred returns the node's state, with the messages after since.
func (n *Node) Inferred(since protocol.Position, links ...string) Inferred {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	_, changes, _ := groupsetup.Parse([]byte(n.setup.EncodeAll()))
	var setup []string
	for _, c := range changes {
		if c.Name != "group.source" { // a master passes its source's heartbeats without a record
			setup = append(setup, fmt.Sprint(c))
		}
	}
	slices.Sort(setup)
	_, holders, _ := strings.Cut(n.Stream.Here().CommitInfo, ":")
	s := Inferred{At: n.Stream.Position(), Replies: n.links.replies.String(), Links: map[string]InferredLink{}, Stream: map[string]string{
		"holders": holders,
		"setup":   fmt.Sprint(setup),
		"write":   fmt.Sprint(n.Stream.Stamps().WriteEnd(), n.Stream.Stamps().TimeAt(repl.Everything)),
	}}
	s.Confirmed, s.Source = n.Stream.CommitInfo().Confirmed(), n.Followed
	for _, id := range links {
		if replies, missing, known := n.links.replies.After(id, 0, protocol.Position{}); known {
			s.Links[id] = InferredLink{missing, map[uint64]string{}, string(appendReplies(nil, n.links.replies.OvertakenAfter(id, 0)))}
			for _, r := range replies {
				s.Links[id].Replies[r.Seq] = string(r.Text)
			}
		}
	}
	s.Messages, s.Gap = newsSince(&n.hub.cursors.log, since)
	return s
}

func newsSince(log *pubsub.Log, since protocol.Position) (string, error) {
	var frames []byte
	var news pubsub.Subscriptions
	pubsub.NewHub[int]().Subscribe(0, &news, pubsub.Channels, "news")
	replay, err := log.Replay(protocol.Cursor{Position: since})
	for done := false; err == nil && !done; {
		frames, done, err = replay.Step(frames, 2, &news)
	}
	return string(frames), err
}

// WriteRecordLike030 appends a unit with only a setup record, and marks it as 0.3.0 does.
func (n *Node) WriteRecordLike030() {
	n.Mu.Lock()
	defer n.PublishAndUnlock()
	var nobody replycache.Request
	n.Stream.Begin()
	n.Stream.AddSetup(n.setup.EncodeAll())
	if mark := n.links.replies.Mark(&nobody, false); mark != nil {
		n.Stream.Mark(mark)
	}
	n.Stream.End()
	n.links.replies.Add(&nobody, n.Stream.Position())
	n.Unit.MarkDirty()
}

// Misfile makes the node attribute its last unit to a request, as a replica of 0.3.0 may.
func (n *Node) Misfile(link string, seq uint64) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.links.replies.Add(&replycache.Request{Link: link, Seq: seq, Reply: okReply}, n.Stream.Position())
}

// Heartbeat appends a heartbeat now.
func (n *Node) Heartbeat() {
	n.Mu.Lock()
	defer n.PublishAndUnlock()
	n.clock.heartbeat()
}
