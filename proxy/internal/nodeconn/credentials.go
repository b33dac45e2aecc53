package nodeconn

import (
	"cmp"
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// Credentials identify the user of a connection. The zero value sends no AUTH, and works only while the
// default user has no password.
type Credentials struct {
	User, Pass string // either may be empty; a nopass user accepts any password
	Login      bool

	ByCertificate bool // a client's certificate names User, so the proxy's own user switches to it
}

// AuthArgs returns the command that switches a connection to these credentials.
func (c Credentials) AuthArgs() []string {
	switch {
	case !c.Login:
		return []string{"AUTH", "default", noPassword}
	case c.ByCertificate:
		return protocol.LoginArgs(c.User)
	case c.User == "":
		return []string{"AUTH", c.Pass}
	}
	return []string{"AUTH", c.User, c.Pass}
}

// NoCertificateLogin is the error for credentials with ByCertificate at a server that lacks protocol.CapLogin.
const NoCertificateLogin = "ERR the server cannot log a user in without a password: it is not a Holdfast node, " +
	"runs an earlier release, or refuses the proxy's own user"

// noPassword is a random text that is nobody's password: only a user that needs none can log in
// with it.
var noPassword = rand.Text()

// UserName returns the name under which the server knows the user.
func (c Credentials) UserName() string { return cmp.Or(c.User, "default") }

// Ordinary returns c with the default user in place of protocol.GroupUser. A client that gives one of the proxy's
// passwords gets the proxy's credentials in this form, so that the default user's rules apply to it.
func (c Credentials) Ordinary() Credentials {
	if c.User == protocol.GroupUser {
		c.User = "default"
	}
	return c
}

// LinkOwner returns the protocol.LinkOwner of a proxy whose own credentials these are.
func (c Credentials) LinkOwner() string { return protocol.LinkOwner(c.UserName(), c.Pass) }

// RefusesLogin reports whether err is a server's demand for other credentials.
func RefusesLogin(err error) bool { return HasCode(err, "NOAUTH", "WRONGPASS") }

// HasCode reports whether err is an error reply that begins with one of the codes.
func HasCode(err error, codes ...string) bool {
	reply, ok := errors.AsType[resp.Error](err)
	return ok && slices.ContainsFunc(codes, func(code string) bool { return strings.HasPrefix(string(reply), code) })
}
