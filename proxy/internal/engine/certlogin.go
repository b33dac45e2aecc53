package engine

import (
	"bytes"

	"holdfast/proxy/internal/nodeconn"
)

// With tls-auth-clients-user, a client's certificate stands for an AUTH before its first request that needs a login.
// The master checks the user, and the session gets connections of that user, as after any AUTH. Only their
// handshake differs (protocol.LoginArgs), so failovers and deleted users need no rules of their own.

// certificateLogin returns the function that logs a new client in, or nil if its certificate names no user.
func certificateLogin(c *client) func() {
	if c.loop.engine.cfg.AuthClientsUser != "CN" {
		return nil
	}
	cred := nodeconn.Credentials{User: c.conn.CertificateUser(), Login: true, ByCertificate: true}
	if cred.User == "" {
		return nil
	}
	return func() {
		key := c.queues.key
		key.cred = cred
		eng, master := c.loop.engine, c.loop.queueSetFor(key).anyMaster()
		asked := eng.clock.now()
		c.ask(master, false, func(frame []byte) {
			if refusal := master.login.RefusedAfter(asked-1, eng.clock.now()); frame == nil && refusal != nil {
				frame, c.access.queryUnanswered = refusal, false
			}
			switch {
			case c.closed:
			case frame == nil: // the client must not go on as the default user only because of an outage
				c.write(master.unavailableReply())
				c.closeWhenAnswered()
			case frame[0] != '-':
				c.moveTo(c.loop.queueSetFor(key))
				c.access.admit()
				c.generation = c.queues.loginGeneration()
				eng.source.SetError("certificate login", "")
			case bytes.HasPrefix(frame, []byte("-WRONGPASS ")): // the master's ACL LOG has it
			case eng.source.SetError("certificate login", string(frame)):
				eng.log.Warn("tls-auth-clients-user has no effect, so clients have to use AUTH", "user", cred.User, "err", string(bytes.TrimSpace(frame[1:])))
			}
		}, cred.AuthArgs()...).client = c
	}
}
