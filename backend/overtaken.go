package backend

import (
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/repl/replycache"
	"holdfast/backend/protocol"
)

// This file tells a link's replycache.Keeper about the requests that a master executes. A link has a
// Keeper from its first HOLDFAST PIPELINES on.

// takePipelines executes the notice HOLDFAST PIPELINES if a link's input begins with it, and returns its
// size, or else 0. The notice is no command, so neither CLIENT PAUSE, a slow script nor an ACL stops it.
func (s *session) takePipelines(in []byte) (size int) {
	notice := &s.node.links.notice
	if size = notice.Parse(in); size == 0 {
		return 0
	}
	if s.keeper == nil {
		s.keeper = &replycache.Keeper{Allowance: &s.node.links.allowance}
	}
	s.keeper.Allowance.Refill(time.Duration(s.node.timing.clock))
	s.keeper.Announce(*notice, s.request, s.node.Feeds.KnowPipelines())
	return size
}

// keepReply keeps x.Out[before:], the reply to the request that has just ended, if that changed nothing.
// h is nil for an unknown command.
func (s *session) keepReply(x *commands.Ctx, before int, h *handler) {
	k, seq := s.keeper, s.request
	if !k.Wants(seq) || s.waiting != nil || s.multi != nil || s.batch.pushed || s.refusedWith != "" {
		return
	}
	spliced, held := x.Splices.BytesAfter(before), s.batch.waitsFor > 0 || s.batch.needsReadIndex || !s.pending.Empty()
	switch {
	case h != nil && h.shows == showsNothing && mayShowSecrets(h.cmd):
		k.Keep(seq, []byte(protocol.ReplyRepeatable))
	case k.Copies(seq, len(x.Out)-before+spliced, held || h != nil && h.scripts):
		if spliced > 0 {
			x.Inline(before)
		}
		k.Keep(seq, x.Out[before:])
	default:
		k.Keep(seq, []byte(protocol.ReplyLost))
	}
}

// keepLateReply is keepReply for a request that has finished asynchronously, such as a blocking command.
func (s *session) keepLateReply(reply []byte) {
	if k, seq := s.keeper, s.request; k != nil && k.Wants(seq) && k.Copies(seq, len(reply), true) {
		k.Keep(seq, reply)
	}
}

// mayShowSecrets reports whether a command's reply must stay out of the stream and the append-only file.
func mayShowSecrets(c *command.Command) bool {
	return c.Parent != nil && (c.Parent.Name == "acl" || c.Full == "config|get" || c.Full == "slowlog|get")
}
