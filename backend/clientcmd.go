package backend

import (
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/resp"
)

var clientRows = []row{
	{"client|id", func(s *session, x *commands.Ctx) { x.Int(s.id) }},
	{"client|getname", clientGetName},
	{"client|setname", clientSetName},
	{"client|setinfo", clientSetInfo},
	{"client|capa", func(_ *session, x *commands.Ctx) { x.OK() }}, // a server may ignore any capability
	{"client|info", func(s *session, x *commands.Ctx) { x.Out = appendText(x, s.describe()+"\n") }},
	{"client|list", clientList},
	{"client|kill", clientKill},
	{"client|reply", clientReply},
	{"client|unblock", clientUnblock},
	{"client|pause", clientPause},
	{"client|unpause", clientUnpause},
	{"client|no-evict", clientSwitch(func(s *session, on bool) { s.noEvict = on; s.node.clients.evictOverLimit() })},
	{"client|no-touch", clientSwitch(func(s *session, on bool) { s.noTouch = on })},
}

func appendText(x *commands.Ctx, text string) []byte {
	return resp.AppendVerbatim(x.Out, x.Proto, "txt", text)
}

func clientGetName(s *session, x *commands.Ctx) {
	if s.name == "" {
		x.Null()
		return
	}
	x.BulkString(s.name)
}

func clientSetName(s *session, x *commands.Ctx) {
	if err := command.CheckClientName(x.Args[2]); err != nil {
		x.Err(err.Error())
		return
	}
	s.name = string(x.Args[2])
	x.OK()
}

func clientSetInfo(s *session, x *commands.Ctx) {
	which := strings.ToLower(string(x.Args[2]))
	switch {
	case which != "lib-name" && which != "lib-ver":
		x.Err("ERR Unrecognized option '" + string(x.Args[2]) + "'")
	case command.CheckClientName(x.Args[3]) != nil:
		x.Err("ERR " + string(x.Args[2]) + " cannot contain spaces, newlines or special characters.")
	case which == "lib-name":
		s.libs[0] = string(x.Args[3])
		x.OK()
	default:
		s.libs[1] = string(x.Args[3])
		x.OK()
	}
}

// clientSwitch creates the handler of a subcommand that takes ON or OFF.
func clientSwitch(set func(s *session, on bool)) func(*session, *commands.Ctx) {
	return func(s *session, x *commands.Ctx) {
		switch strings.ToLower(string(x.Args[2])) {
		case "on":
			set(s, true)
		case "off":
			set(s, false)
		default:
			x.Err(errSyntax)
			return
		}
		x.OK()
	}
}

func clientReply(s *session, x *commands.Ctx) {
	switch strings.ToLower(string(x.Args[2])) {
	case "on":
		s.replyMode = replyOn
		x.OK()
	case "off":
		s.replyMode = replyOff
	case "skip":
		if s.replyMode != replyOff {
			s.replyMode = replySkip
		}
	default:
		x.Err(errSyntax)
	}
}

func clientUnblock(s *session, x *commands.Ctx) {
	asError := len(x.Args) == 4 && strings.EqualFold(string(x.Args[3]), "error")
	id, ok := types.ParseInt(x.Args[2])
	c := s.node.clients.all.Get(id)
	switch {
	case s.user.OnlyProxy(unblockCommand) && (c == nil || !s.proxy.owns(c)): // before the syntax, by which a proxy tests its clients' rights
		x.Err(notOwnLink)
		return
	case len(x.Args) > 4:
		x.Err(errUnknownSub("CLIENT", clip(x.Args[1])))
		return
	case len(x.Args) == 4 && !asError && !strings.EqualFold(string(x.Args[3]), "timeout"):
		x.Err("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
		return
	case !ok:
		x.Err(errNotInt)
		return
	}
	if c == nil || c.waiting == nil || c.waiting.onTimeout == nil {
		x.Int(0)
		return
	}
	reply := c.waiting.onTimeout()
	if asError {
		reply = resp.AppendError(nil, unblockedText)
	}
	gate := c.waiting.offsetShown(s.node)
	c.waiting.countEnd(c, asError)
	c.unblock()
	c.reply(reply, gate)
	c.conn.Loop().Post(c.resume)
	x.Int(1)
}
