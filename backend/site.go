package backend

import (
	"bytes"

	"holdfast/backend/internal/commands"
	"holdfast/backend/resp"
)

// nativeSite implements HOLDFAST SITE request.
func nativeSite(s *session, x *commands.Ctx) {
	n := s.node
	if s.native { // a proxy's connection keeps the proxy's rights, whichever client it is logged in as
		x.Err("NOPERM A proxy cannot run the 'holdfast|site' command")
		return
	}
	request := bytes.Clone(x.Args[2])
	n.blocking.waitFor(s, nil, func(func() bool) []byte {
		report, err := n.standby.Answer(request)
		if err != nil {
			return resp.AppendError(nil, err.Error())
		}
		return resp.AppendBulk(nil, report)
	})
}
