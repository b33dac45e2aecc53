package engine

import (
	"bytes"
	"crypto/rand"

	"holdfast/backend/command"
	"holdfast/proxy/internal/nodeconn"
)

// access decides whether a client is logged in, and whether it may run a command that the proxy
// answers itself. Only the master knows the ACLs, so a decision may take a round trip. In that case a
// method of access returns known == false, and is called again for the same request when the master's
// answer has arrived.
type access struct {
	client *client

	certificateLogin func() // starts the login that the client's certificate stands for; nil once it has begun, or without one

	refusal         []byte // the master's error for the current request; nil if it is allowed
	permissionKnown bool   // the permission check for the current request is done; refusal holds the result
	authenticated   bool   // the client has logged in, or needed no password
	oldPassword     bool   // the client is being closed because the master refuses its password
	told            bool   // it has got -WRONGPASS for that
	mustLogIn       bool   // the master has just reported that the default user needs a password
	queryUnanswered bool   // the master did not answer the ACL query for the current request, so it is not asked again
	fenceUnanswered bool   // that query was the one of awaitsFence; others give up long before hold-timeout
}

func (a *access) admit() {
	a.authenticated = true
	a.client.requests.Unauthenticated = false
}

var errWrongPass = appendError("WRONGPASS invalid username-password pair or user is disabled.")

// explainClose runs after the client's last reply. It reports an old password, unless a reply has done that.
func (a *access) explainClose() {
	if a.oldPassword && !a.told {
		a.told = true
		a.client.write(errWrongPass)
	}
}

// mayEnter reports whether a client may proceed without AUTH, which requires a certificate that names
// a user, or a default user without a password. known is false while the master is being queried.
func (a *access) mayEnter(urgent bool) (in, known bool) {
	set := a.client.queues
	switch rights := &set.rights; {
	case a.authenticated:
		return true, true
	case a.certificateLogin != nil:
		if logIn := a.certificateLogin; a.client.pending == 0 {
			a.certificateLogin = nil
			logIn()
		}
	case set.loop.engine.requiresLogin():
		return false, true
	case a.mustLogIn:
		a.mustLogIn = false
		return false, true
	case a.queryUnanswered, cannotAskAboutLogin(set.anyMaster()): // whichever master executes the request will check the login
		return true, true
	case a.client.pending > 0:
	case set.mayNotAsk() && set.rightsAsker() == set && !rights.notLoggedIn:
		// The proxy has no login that may run ACL GETUSER. To find out whether the default user needs
		// a password, try to log in as that user.
		a.client.ask(set.anyMaster(), urgent, func(frame []byte) {
			if frame != nil {
				a.applyLoginRule(frame[0] != '-')
			}
		}, nodeconn.Credentials{}.AuthArgs()...)
	default:
		a.askRights(urgent)
	}
	return false, false
}

// cannotAskAboutLogin reports whether the master is out of reach for clients that have not logged in. A
// master that has turned their connection away for lack of a password is not. Nothing else may use that
// connection, so a failure is also tested again, or it would outlast the outage.
func cannotAskAboutLogin(master *nodeQueue) bool {
	switch {
	case !master.shard.serves:
		return !master.ready()
	case !master.isDown(), master.attempts.reason == noAuth:
		return false
	}
	master.dial()
	return true
}

// applyLoginRule records whether the master accepts clients without a password.
func (a *access) applyLoginRule(open bool) {
	switch {
	case a.authenticated:
	case open:
		a.admit()
	default:
		a.mustLogIn, a.client.requests.Unauthenticated = true, true
	}
}

// mayDoEverything reports whether the session's user has all permissions. known is false while the
// master is being queried. If earlier requests of the client are still pending, the cached permissions
// are used, however old they are, so that the pipeline does not have to wait.
func (a *access) mayDoEverything(urgent bool) (yes, known bool) {
	set := a.client.queues
	rights := &set.rights
	switch {
	case set.knowsRights():
		return rights.all, true
	case a.client.pending > 0, a.queryUnanswered, set.anyMaster().isDown():
		return rights.all || rights.askedAt == 0, true
	}
	a.askRights(urgent)
	return false, false
}

// askRights sends ACL GETUSER to the master and caches the permissions of the session's user.
func (a *access) askRights(urgent bool) {
	set := a.client.queues
	eng := set.loop.engine
	by := set.rightsAsker()
	changes, askersChanges := set.userChanges(), by.userChanges()
	a.client.ask(by.anyMaster(), urgent, func(frame []byte) {
		rights, answered := parseRights(frame)
		switch rights.askedAt, rights.userChanges = eng.clock.now(), changes; {
		case !answered:
			a.queryUnanswered = true
		case rights.known:
			set.rights = rights
			a.applyLoginRule(rights.needsNoPassword)
		default:
			rights.userChanges = askersChanges
			by.rights = rights
			if by == set && rights.notLoggedIn {
				a.applyLoginRule(false)
			}
		}
	}, "ACL", "GETUSER", set.key.cred.UserName())
}

// mayWait reports whether the session's user may run WAIT or WAITAOF: refusal is nil if so. known
// is false while the master is being asked, which is not necessary for users that may do
// everything.
func (a *access) mayWait(cmd *command.Command) (refusal []byte, known bool) {
	if a.permissionKnown {
		return a.takePermission(), true
	}
	if free, known := a.mayDoEverything(false); free || !known {
		return nil, known
	}
	if a.client.pending > 0 {
		return nil, false
	}
	request := []string{"WAIT", "0", "0"} // returns immediately
	if cmd.Name == "waitaof" {
		request = []string{"WAITAOF", "0", "0", "0"}
	}
	a.askPermission(a.client.queues.anyMaster(), false, request...)
	return nil, false
}

// unusedChannel is a random Pub/Sub channel name that no client subscribes to. Unsubscribing from it
// tests a user's permissions without any effect.
var unusedChannel = rand.Text()

// permissionProbes are harmless substitutes for commands that would change a shared connection or be
// expensive. The master checks the ACL before the syntax, so the error that it returns for a probe shows
// whether the user may run the real command.
var permissionProbes = map[string][]string{
	"client": {"CLIENT", "?"}, "client|kill": {"CLIENT", "KILL", "ID", "0"}, "client|list": {"CLIENT", "LIST", "?"}, "client|unblock": {"CLIENT", "UNBLOCK", "?"},
	"client|setname": {"CLIENT", "SETNAME", " "}, "client|setinfo": {"CLIENT", "SETINFO", "?", "?"}, "client|reply": {"CLIENT", "REPLY", "?"},
	"client|no-evict": {"CLIENT", "NO-EVICT", "?"}, "client|no-touch": {"CLIENT", "NO-TOUCH", "?"}, "client|capa": {"CLIENT", "CAPA", "?"},
}

// concernsOthers reports whether a command inspects or affects other clients.
func concernsOthers(cmd *command.Command) bool {
	return gathered[cmd.Full].merge != nil
}

// checkedElsewhere reports whether the proxy can skip asking the master if the user may run a command,
// because the command is always allowed or is sent to the master anyway.
func checkedElsewhere(cmd *command.Command) bool {
	return cmd.Has(command.NoAuth) || cmd.Name == "select" || cmd.Name == "watch" || cmd.Name == "multi"
}

// checkPermission checks that the user may run a command that the proxy answers itself. If not, refusal
// is the error reply. known is false while the master is being queried.
func (a *access) checkPermission(cmd *command.Command, args [][]byte) (refusal []byte, known bool) {
	others := concernsOthers(cmd)
	switch {
	case checkedElsewhere(cmd):
		return nil, true
	case a.permissionKnown:
		return a.takePermission(), true
	case !others && (a.queryUnanswered || a.client.queues.anyMaster().isDown()):
		return nil, true
	case !others:
		if free, known := a.mayDoEverything(true); free || !known {
			return nil, known
		}
	}
	if a.client.pending > 0 {
		return nil, false
	}
	form := permissionProbes[cmd.Full]
	switch {
	case form == nil:
		form = copyArgs(args)
	case cmd.Full == "client|kill":
		form = append(killedUsers(args), form[2:]...)
	}
	at := a.client.queues.anyMaster()
	if others && lacksMaster(at) && at.loop.engine.peers.Name() != "" {
		if a.isAdministrator() {
			return nil, true
		}
		at = standIn(at)
	}
	a.askPermission(at, !others, form...)
	return nil, false
}

// isAdministrator reports, without a node, whether the user may do everything: the master has said so lately, or the
// client is the default or built-in user as which the proxy itself logs in.
func (a *access) isAdministrator() bool {
	set, eng := a.client.queues, a.client.loop.engine
	if !a.authenticated || set.rights.known && !set.rights.all {
		return false
	}
	return set.rights.all && set.askedRightsWithin(askAgainAfter) || set.key.cred == eng.own && eng.own.Login && eng.own.Ordinary().UserName() == "default"
}

// standIn returns a replica that can test a user's rights while the master is down, or else the master.
func standIn(master *nodeQueue) *nodeQueue {
	for _, nq := range master.pool.replicas {
		if nq.ready() || nq.attempts.reason == "" {
			return nq
		}
	}
	return master
}

// askPermission finds out whether the session's user may make the current request, by sending a test
// command to the master. The form argument holds that command's words. If the master does not answer,
// the request is permitted only if urgent is true.
func (a *access) askPermission(at *nodeQueue, urgent bool, form ...string) {
	a.client.ask(at, urgent, func(frame []byte) {
		a.permissionKnown = true
		switch {
		case refusesUser(frame), bytes.HasPrefix(frame, []byte("-ERR No such user ")):
			a.refusal = bytes.Clone(frame)
		case frame == nil && !urgent:
			a.refusal = a.client.queues.anyMaster().unavailableReply()
		}
	}, form...).client = a.client
}

// killedUsers returns a CLIENT KILL with only the USER filters of args, so that the master can check that
// these users exist.
func killedUsers(args [][]byte) []string {
	form := []string{"CLIENT", "KILL"}
	_, _ = command.ParseClientKill(args[2:], func(user string) bool { // mergeKill reports the error
		form = append(form, "USER", user)
		return true
	})
	return form
}

// takePermission consumes the master's decision on the current request, and returns its error reply or
// nil.
func (a *access) takePermission() (refusal []byte) {
	refusal = a.refusal
	a.permissionKnown, a.refusal = false, nil
	return refusal
}

// refusesUser reports whether a reply is a NOPERM or NOAUTH error.
func refusesUser(frame []byte) bool {
	frame = bytes.TrimPrefix(frame, []byte("-"))
	frame = bytes.TrimPrefix(frame, []byte("EXECABORT Transaction discarded because of: "))
	return bytes.HasPrefix(frame, []byte("NOPERM ")) || bytes.HasPrefix(frame, []byte("NOAUTH "))
}
