package subscriber

import (
	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/reload"
)

// bookmark is a connection's place in the messages of a Holdfast group. The rules:
//
//  1. The master gives each subscriber connection cursors, and the proxy counts the messages since the last one.
//  2. After any loss of the connection, the proxy restores exactly the subscriptions that the node had
//     confirmed, and the master replays the messages after the cursor. Other requests follow.
//  3. The subscribers are closed if there is no cursor, if a failover since may have lost acknowledged
//     messages, or if the master cannot replay them.
//  4. If keyspace events may be missing, only the subscribers that may have missed one are closed.
type bookmark struct {
	group  string          // ID of the group whose node the subscriptions were last at; empty if there is none
	cursor protocol.Cursor // zero if unknown
	topics Topics          // on a shared connection, what the node has confirmed
}

// obstacle returns why subscriptions cannot resume at the master of t, which has sent hello, or "".
func (b *bookmark) obstacle(t *topology.Topology, hello protocol.HelloReply) string {
	switch c := b.cursor; {
	case c.Epoch == 0:
		return "their last message is unknown, usually because the previous master or proxy process ran an earlier release"
	case !hello.Can(protocol.CapCursors):
		return "the master runs an earlier release"
	case hello.Group != b.group || c.Epoch > t.Epoch:
		return "the master has another history"
	case c.Epoch == t.Epoch, t.LosslessFrom != 0 && t.LosslessFrom <= c.Epoch:
		return ""
	case t.LosslessFrom != 0:
		return "the failover may have lost acknowledged messages"
	case c.Drained && c.Epoch+1 == t.Epoch:
		return ""
	}
	return "the sentinels run an earlier release, which does not report whether a failover has lost messages"
}

// Resumes reports whether a master has to replay the messages that the subscribers miss.
func (r *Restorer) Resumes(inGroup bool) bool { return inGroup && r.bookmark.group != "" }

// Mark records a cursor from the master. The zero cursor means that the place is unknown.
func (r *Restorer) Mark(c protocol.Cursor) { r.bookmark.cursor = c }

// Count moves the cursor past a message on the channel.
func (r *Restorer) Count(channel []byte) { *r.bookmark.cursor.Counter(channel)++ }

// Confirm records a change of subscriptions that the node has confirmed on a shared connection.
func (r *Restorer) Confirm(c Change, name string) { r.bookmark.topics.Apply(c, name) }

// Place returns the cursor, and the subscriptions that Confirm has recorded.
func (r *Restorer) Place() (protocol.Cursor, Topics) { return r.bookmark.cursor, r.bookmark.topics }

// Save records in s what the next process needs after a reload.
func (r *Restorer) Save(s *reload.NodeQueue, inGroup bool) {
	s.BrokeAddr, s.BrokeRunID, s.BrokeEpoch = r.lostAt.Addr, r.lostAt.RunID, r.lostAt.Epoch
	if b := r.bookmark; r.Resumes(inGroup) {
		s.Bookmark = &reload.Bookmark{Group: b.group, Cursor: b.cursor, Topics: b.topics.Names()}
	}
}

// Adopt takes over what Save has recorded. If s has no bookmark, the subscriptions count as those of the given group,
// with an unknown cursor. Call Lose first if they have arrived without their connection.
func (r *Restorer) Adopt(s *reload.NodeQueue, group string) {
	if r.state == Lost {
		r.lostAt = Term{s.BrokeAddr, s.BrokeRunID, s.BrokeEpoch}
	}
	r.bookmark = bookmark{group: group}
	if b := s.Bookmark; b != nil {
		r.bookmark = bookmark{b.Group, b.Cursor, TopicsOf(b.Topics)}
	}
}
