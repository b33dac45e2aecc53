package backend

import (
	"encoding/json"
	"slices"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/protocol"
)

// nativeCompare implements HOLDFAST COMPARE START and REPAIR, which return a ticket, and HOLDFAST COMPARE ticket, which
// returns a protocol.Comparison.
func nativeCompare(s *session, x *commands.Ctx) {
	if s.native { // see nativeSite
		x.Err("NOPERM A proxy cannot run the 'holdfast|compare' command")
		return
	}
	comparisons, word := &s.node.comparisons, string(x.Args[2])
	if repair := equalFold(word, "repair"); repair || equalFold(word, "start") {
		if ticket, err := comparisons.Ask(repair); err != nil {
			x.Err("ERR " + err.Error())
		} else {
			x.Bulk([]byte(ticket))
		}
		return
	}
	result, known := comparisons.Result(word)
	if !known {
		x.Err("ERR HOLDFAST COMPARE takes START, REPAIR, or a recent ticket of this node")
		return
	}
	result.Keys = slices.DeleteFunc(slices.Clone(result.Keys), func(k protocol.DifferingKey) bool { return !mayRead(s.user, k) })
	text, _ := json.Marshal(result) // no field can fail to marshal
	x.Bulk(text)
}

func mayRead(user *acl.User, k protocol.DifferingKey) bool {
	if k.DB < 0 {
		return user.Check(command.Named("function|list"), [][]byte{[]byte("function"), []byte("list")}).OK()
	}
	return user.Check(command.Named("get"), [][]byte{[]byte("get"), k.Name}).OK()
}
