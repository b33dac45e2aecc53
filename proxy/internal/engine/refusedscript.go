package engine

import "bytes"

// refusedScript records that a script was answered with -READONLY. If the master had been demoted, the
// script has written nothing and can run on the next master. But a script can also write and then return
// that error itself. So the script is resent only if the text is the server's own, and the next
// handshake confirms that the master has changed.
type refusedScript struct {
	term  uint32 // the term of the master that sent the reply
	reply []byte
}

// noteRefusedScript reports whether the script e may have been refused by a demoted master, given its
// reply. If so, it keeps the reply in e.
func (uc *upstreamConn) noteRefusedScript(e *entry, reply []byte) bool {
	fromServer := bytes.HasPrefix(reply, []byte("-READONLY You can't write against a read only replica.")) ||
		bytes.HasPrefix(reply, []byte("-READONLY Can not run script with write flag on readonly replica"))
	if uc.term == 0 || !fromServer {
		return false
	}
	x := new(extra)
	if e.extra != nil {
		*x = *e.extra
	}
	x.refusedScript = &refusedScript{uc.term, bytes.Clone(reply)}
	e.extra = x
	return true
}

// resolveRefusedScripts runs when a new connection has opened. If the master is still the same, the
// scripts that it answered with -READONLY get that reply instead of being resent.
func (u *upstream) resolveRefusedScripts() {
	term := u.shard.term
	if term == 0 {
		return
	}
	old := u.queue
	u.queue = queue{}
	old.each(func(e *entry, frame []byte, _ bool) {
		if x := e.extra; x != nil && x.refusedScript != nil && x.refusedScript.term == term {
			u.queue.push(newLocalReply(e, x.refusedScript.reply), nil)
		} else {
			u.queue.push(*e, frame)
		}
	})
}
