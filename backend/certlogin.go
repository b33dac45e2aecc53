package backend

import (
	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
)

// With tls-auth-clients-user, a certificate takes the place of a password:
//
//  1. A client of tls-port begins as the user that its certificate names. If that user is unknown or disabled, it
//     begins like any other client. RESET and a successful AUTH end the login.
//  2. So does HOLDFAST HELLO, or the anonymous clients of a proxy would get the rights of the proxy's certificate.
//  3. A proxy checks the certificates of its own clients, and names their users with HOLDFAST LOGIN. That takes the
//     right to run ACL SETUSER, with which one could become any user anyway. If rename-command hides ACL, one
//     could not, so the node itself must have tls-auth-clients-user.

var setUserCommand = command.Named("acl|setuser")

// logInByCertificate applies rule 1 to a new client.
func logInByCertificate(s *session) {
	if s.node.Config().AuthClientsUser == "CN" {
		name := s.conn.CertificateUser()
		s.ownCert = name != "" && assumeUser(s, name)
	}
}

// nativeLogin implements HOLDFAST LOGIN user. Naming the current user only checks that it is still enabled.
func nativeLogin(s *session, x *commands.Ctx) {
	_, hidesACL := s.node.commands.renames["acl"]
	switch name := string(x.Args[2]); {
	case name != s.user.Name() && !s.user.Check(setUserCommand, nil).OK():
		x.Err("NOPERM User " + s.user.Name() + " needs +acl|setuser to act as another user")
	case hidesACL && s.node.Config().AuthClientsUser != "CN":
		x.Err("NOPERM The ACL command is renamed, so the node needs tls-auth-clients-user too")
	case assumeUser(s, name):
		x.OK()
	default:
		x.Err(wrongPass)
	}
}

// assumeUser logs the session in without a password, or else adds an entry to the ACL log.
func assumeUser(s *session, name string) bool {
	user := s.node.users.Find(name)
	if user == nil || !user.Enabled() {
		s.node.denials.add(acl.Entry{Reason: acl.DeniedCertificate, User: name, Client: s.describeSender(), Created: s.lastActive})
		return false
	}
	s.become(user, acl.Login{User: name})
	return true
}
