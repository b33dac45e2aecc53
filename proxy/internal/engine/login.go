package engine

import (
	"slices"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/nodeconn"
)

// requiresLogin reports whether clients must log in, whatever the nodes require.
func (eng *Engine) requiresLogin() bool {
	return eng.cfg.RequirePass != "" || eng.cfg.PasswordRequired()
}

// loginVerdict is the result of checking a login against the proxy's configured passwords.
type loginVerdict uint8

const (
	loginForMaster loginVerdict = iota // the proxy cannot decide, so the master has to check the login
	loginAccepted
	loginRejected
)

// checkLogin compares a client's login with the proxy's own passwords, and returns the credentials for the client's
// connections to the nodes.
func (eng *Engine) checkLogin(user, pass string) (nodeconn.Credentials, loginVerdict) {
	matches := func(want string) bool { return want != "" && sameSecret(pass, want) }
	ofGroup := slices.ContainsFunc(eng.cfg.Passwords, matches)
	asDefault := eng.own.Ordinary().UserName() == "default"
	if user == protocol.GroupUser && (!ofGroup || eng.source.UserFor(user) != user) {
		user = "default"
	}
	switch {
	case user == protocol.GroupUser && asDefault:
		return eng.own, loginAccepted
	case user != "" && user != "default":
	case (ofGroup || matches(eng.cfg.RequirePass)) && asDefault && eng.settings.DefaultUserOff.Load():
		return eng.own.Ordinary(), loginForMaster // connections from before that user was turned off still work
	case matches(eng.cfg.RequirePass), ofGroup && asDefault:
		return eng.own.Ordinary(), loginAccepted // use the proxy's own credentials, so that the session gets the new password if a reload changes it
	case ofGroup:
		user = "default"
	case eng.cfg.RequirePass != "":
		return nodeconn.Credentials{}, loginRejected
	case eng.cfg.PasswordRequired():
		user = "" // omit the user name: with a name, AUTH on a node that has no password would accept any password
	}
	return nodeconn.Credentials{User: user, Pass: pass, Login: true}, loginForMaster
}

// Until a client has logged in, Redis limits its requests to 10 arguments of 16 KiB each. The proxy
// applies the same limits, but often only the master knows whether a login is required:
//
//  1. Every session begins with the limits. A request that exceeds them waits until the master has said
//     whether the default user needs a password.
//  2. While no master is available, requests of up to bufferBeforeLogin bytes wait for one as usual.
//     The proxy stops reading a larger request until a master confirms that no password is needed, for
//     at most hold-timeout.

// bufferBeforeLogin bounds the input and the unread output of a client that has not logged in, in bytes.
const bufferBeforeLogin = 1 << 20

// handleParseError handles an error of the request parser. If the request only exceeds the size limits
// that apply before login, the limits are lifted once it is known that the client needs no password.
// Any other error closes the client. input is what has not been consumed. The result
// reports whether the request should be parsed again now.
func handleParseError(c *client, err error, input []byte) (again bool) {
	waiting := len(input)
	if violation, _ := err.(resp.ProtocolError); violation.BeforeLogin() {
		if c.awaitsAnswer { // wait: the reply may be to an AUTH, which lifts the size limits for clients that have not logged in
			c.stall(waiting)
			return false
		}
		switch in, known := c.access.mayEnter(false); {
		case !known:
			c.stall(waiting)
			return false
		case in:
			c.requests.Unauthenticated = false
			return true
		}
	}
	c.protocolError(err, input)
	return false
}

// awaitAdmission stops reading from an unauthenticated client whose incomplete request has exceeded
// bufferBeforeLogin, until a master confirms that no password is required. Without that confirmation
// the client gets an error and is closed.
func awaitAdmission(c *client) {
	c.stalled = true
	c.conn.Pause()
	if c.pending > 0 {
		return
	}
	master := c.queues.anyMaster()
	c.ask(master, false, func(frame []byte) {
		switch {
		case frame != nil && frame[0] != '-':
			c.access.admit()
			return
		case frame != nil || master.attempts.reason == noAuth:
			c.write(errNoAuth)
		default:
			c.write(master.unavailableReply())
		}
		c.closeWhenAnswered()
	}, nodeconn.Credentials{}.AuthArgs()...)
}

// demandLogin answers a request of a client that has to log in first.
func demandLogin(c *client) bool {
	if unread := c.conn.Untaken(); unread > bufferBeforeLogin {
		dropForOutput(c, int64(unread))
	}
	c.leaving = c.leaving || c.tx.inMulti // MULTI has passed without a master, and a transaction would only queue AUTH
	return c.reply(errNoAuth)
}
