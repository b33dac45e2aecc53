package engine

import (
	"bytes"
	"strings"

	"holdfast/backend/command"
	"holdfast/proxy/internal/route"
)

// A prerequisite is a request that decides what later requests mean, such as SELECT or MULTI (route.IsPrerequisite).
// Clients pipeline behind it or ignore its reply, because they know when Redis refuses it. After any other error, their
// next write would reach the wrong database or run outside its transaction. The rules:
//
//  1. If a prerequisite gets an error that Redis would not have given, the client is closed after that error, and
//     nothing behind it is sent.
//  2. Its dedicated connection is closed too. The node may have executed the request, so no other client may inherit it.
//  3. If a transaction contains a prerequisite, all its requests count as one. So does the request after CLIENT CACHING
//     NO, which would otherwise leave that setting to the next read.
//  4. After an error that Redis gives too, such as NOPERM, the client stays.

// isOwnError reports whether a reply is an error that only Holdfast gives.
func isOwnError(reply []byte) bool {
	if len(reply) == 0 || reply[0] != '-' {
		return false
	}
	switch code, _, _ := bytes.Cut(reply[1:], []byte(" ")); string(code) {
	case "UNAVAILABLE", "UNKNOWN", "NOACKS", "APPLIED", "NOTAPPLIED":
		return true
	}
	return bytes.Equal(reply, errAskingDenied)
}

// refuse answers the client's current request, which is in no queue, with an error that Redis would not have given. It
// returns true, like client.reply.
func refuse(c *client, cmd *command.Command, reply []byte) bool {
	c.tx.noteOwnError()
	c.leaving = c.leaving || route.IsPrerequisite(cmd) || c.dedicated.tracking().skipsNext()
	c.tx.reject(cmd, reply)
	c.closeIfDone()
	return true
}

// failsWith reports whether reply is an error that Redis would not have given to e. Only a Holdfast node refuses a large
// WATCH for lack of memory.
func (e *entry) failsWith(reply []byte) bool {
	return isOwnError(reply) || e.cmd == watchCommand && isOutOfMemory(reply)
}

// isPrerequisite reports whether the rules apply to e, the oldest request of its client.
func (e *entry) isPrerequisite() bool {
	return e.client != nil && (e.extra != nil && e.extra.prerequisite || e.client.dedicated.tracking().skipsNext())
}

// dropDependents applies rules 1 and 2 when a prerequisite has left its queue, but still counts as pending. Only a
// dedicated queue can have requests behind it: elsewhere the client is suspended.
func dropDependents(c *client) {
	c.leaving = true
	if c.current != nil && c.current.dedicated {
		c.discardDedicated()
		c.pending, c.awaitsAnswer = 1, false // a dropped request may have suspended the client
	}
}

// noteOwnError records that a request after MULTI has got an error that Redis would not have given.
func (t *transaction) noteOwnError() {
	t.hasOwnError = t.inMulti
	t.client.leaving = t.client.leaving || t.hasPrerequisite
}

// notePrerequisite looks at a request after MULTI. A SELECT of the current database changes nothing.
func (t *transaction) notePrerequisite(cmd *command.Command, args [][]byte) {
	c := t.client
	if route.IsPrerequisite(cmd) && cmd.ArityOK(len(args)) && (cmd != selectCommand || string(args[1]) != itoa(c.queues.key.DB)) {
		t.hasPrerequisite, c.leaving = true, c.leaving || t.hasOwnError
	}
}

// answers reports whether the error that has ended the handshake is also Redis's reply to e's request, as when both are
// a SELECT of a database that does not exist. A password that has changed since the client's login is no such error.
func (h *handshake) answers(e *entry, request []byte, text string) bool {
	c := e.client
	if strings.HasPrefix(text, "NOAUTH ") {
		return !c.access.authenticated
	}
	name, _ := firstBulks(request)
	isHello := is(name, "AUTH") && c.lastCommand == command.Named("hello") // changeSession sends only its login
	return is(name, h.lastStep) || isHello && h.lastStep == "HELLO"
}
