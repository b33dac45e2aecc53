package backend

import "holdfast/backend/internal/commands"

// nativeSite implements HOLDFAST SITE request.
func nativeSite(s *session, x *commands.Ctx) {
	n := s.node
	if s.native { // a proxy's connection keeps the proxy's rights, whichever client it is logged in as
		x.Err("NOPERM A proxy cannot run the 'holdfast|site' command")
		return
	}
	if report, err := n.standby.Answer(x.Args[2]); err != nil {
		x.Err(err.Error())
	} else {
		x.Bulk(report)
	}
	if n.Role.Serving {
		n.current.holdReply(n.Stream.Offset())
	}
}
