package backend

import (
	"net"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/protocol"
)

// proxyRights is what a connection may do on behalf of its proxy, whichever client it is logged in as. A proxy that has
// only acl.ProxyRule is limited:
//
//  1. It keeps only the HOLDFAST subcommands of that category.
//  2. LINK, LINKPOS, RECEIVED, BUNDLE, RESUME and CLIENT UNBLOCK reach only links of the same owner. WATCH does not show
//     the IDs of links, so proxies that share a user cannot read each other's replies either.
//  3. LASTID needs a login that may read the stream, and REWATCH one that may watch the keys.
//  4. The connection ends when the proxy's user is deleted.
//
// No later login or change of rules lifts the limits from a connection.
type proxyRights struct {
	user     *acl.User // who has sent HOLDFAST HELLO 1 PROXY; nil on the connections of others
	owner    string    // see protocol.LinkOwner
	token    string    // ID of the token in the certificate, if any (tokens.go)
	limited  bool
	detached func(net.Conn) // if set, serves the connection after this batch (detachProxy)
}

var (
	helloCommand   = command.Named("holdfast|hello")
	watchCommand   = command.Named("holdfast|watch")
	lastIDCommand  = command.Named("holdfast|lastid")
	unblockCommand = command.Named("client|unblock")
	xreadCommand   = command.Named("xread")
)

const notOwnLink = "NOPERM A proxy with " + acl.ProxyRule + " may use only its own links"

// identify records the first user that has introduced the connection as a proxy's.
func (p *proxyRights) identify(user *acl.User) {
	if p.user == nil {
		p.user, p.owner = user, protocol.LinkOwner(user.Name(), "")
		p.narrow()
	}
}

// narrow applies the current rules of the proxy's user.
func (p *proxyRights) narrow() { p.limited = p.limited || p.user.OnlyProxy(helloCommand) }

// keeps applies rule 1.
func (p *proxyRights) keeps(c *command.Command) bool {
	return c.In(command.CatHoldfast) && (!p.limited || c.In(command.CatProxy))
}

// mayName applies rule 2 to the ID of a link.
func (p *proxyRights) mayName(id string) bool { return !p.limited || strings.HasSuffix(id, p.owner) }

// owns reports whether another connection has the same owner.
func (p *proxyRights) owns(other *session) bool { return p.owner != "" && p.owner == other.proxy.owner }

// maySeeStream applies rule 3 to the user that is logged in.
func (p *proxyRights) maySeeStream(user *acl.User, key []byte) bool {
	return !p.limited && (p.user != nil || !user.OnlyProxy(lastIDCommand)) ||
		user.Check(xreadCommand, [][]byte{[]byte("xread"), []byte("streams"), key, []byte("$")}).OK()
}

// proxyAdvice says what to narrow in the user of one of a master's proxies, or returns "".
func proxyAdvice(clients *clientTable) (advice string) {
	for c := range clients.all.Values {
		if c.followsSettings { // each proxy has one such connection
			advice = max(advice, c.user.ProxyAdvice("auth-user"))
		}
	}
	return advice
}
