package backend

import (
	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/repl/replycache"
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
		s.keeper = new(replycache.Keeper)
	}
	s.keeper.Announce(*notice, s.request, s.node.Feeds.KnowPipelines())
	return size
}

// keepReply keeps x.Out[before:], the reply to the request that has just ended, if that changed nothing.
// h is nil for an unknown command.
func (s *session) keepReply(x *commands.Ctx, before int, h *handler, args [][]byte) {
	k, seq := s.keeper, s.request
	if !k.Wants(seq) || s.waiting != nil || s.multi != nil || s.batch.pushed || s.refusedWith != "" {
		return
	}
	if h != nil && h.shows == showsNothing && mayShowSecrets(h.cmd) {
		k.KeepLarge(seq, nil) // no write changes this reply, so the request is reported as repeatable
		return
	}
	spliced := x.Splices.BytesAfter(before)
	if spliced == 0 && k.KeepSmall(seq, x.Out[before:]) {
		return
	}
	inPipeline := k.InPipeline(seq)
	if h != nil && h.cmd.ArityOK(len(args)) {
		addLook(k.Look(seq), s.db, h, args)
		if h.scripts && !inPipeline || !h.scripts && h.shows == showsNothing { // noteLook has not run, or the reply is like that of INFO
			k.Look(seq).AddAll()
		}
	}
	// Outside a pipeline, a reply that leaves at once is hardly ever overtaken, and not worth a copy. That
	// of a script is, because its keys are unknown.
	var reply []byte
	held := s.batch.waitsFor > 0 || !s.pending.Empty()
	if (inPipeline || held || h != nil && h.scripts) && k.HasRoom(len(x.Out)-before+spliced) {
		if spliced > 0 {
			x.Inline(before)
		}
		reply = x.Out[before:]
	}
	k.KeepLarge(seq, reply)
}

// mayShowSecrets reports whether a command's reply must stay out of the stream and the append-only file.
func mayShowSecrets(c *command.Command) bool {
	return c.Parent != nil && (c.Parent.Name == "acl" || c.Full == "config|get" || c.Full == "slowlog|get")
}

// noteLook records the keys of a command that a script or transaction in a pipeline runs.
func (s *session) noteLook(h *handler, args [][]byte) {
	if k, seq := s.keeper, s.request; k != nil && k.InPipeline(seq) {
		addLook(k.Look(seq), s.db, h, args)
	}
}

// addLook adds what a command looks at. For a script, that is left to the commands that it runs.
func addLook(look *replycache.Look, db int, h *handler, args [][]byte) {
	isScript := h.scripts && h.cmd.Name != "exec"
	look.MayWrite = look.MayWrite || h.cmd.Has(command.Write) || isScript && !h.cmd.Has(command.ReadOnly)
	switch {
	case h.scripts:
	case h.shows == showsAll:
		look.AddAll()
	case h.shows == showsKeys:
		h.cmd.Keys(args, func(i int, _ command.KeyFlags) { look.Add(db, args[i]) })
	}
}

// changes returns the set that collects the keys which the running request changes, or nil if its link
// does not need them.
func (c *current) changes() *replycache.KeySet {
	switch {
	case c.woken != nil:
		return c.woken.keeper.Changes()
	case c.client != nil:
		return c.client.keeper.Changes()
	}
	return nil
}
