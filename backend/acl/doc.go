// Package acl implements access control: users, passwords, rules for commands, keys and channels, and the log
// of denied requests. It is independent of connections and is shared by nodes, sentinels and proxies.
//
// # Applying rules
//
// Rules come from ACL SETUSER, a `user` directive or the ACL file (file.go). rules.go applies them in order
// to a copy of the user's permissions. The copy replaces the original only if every rule is valid. A user has
// one bit for each command and subcommand in package command.
//
// # Checking a request
//
// A session holds a *User. The pointer is stable for the user's lifetime, and its permissions are replaced
// atomically, so a change reaches all sessions immediately and no check sees a partial update. Two facts are
// precomputed when the rules change: whether the user is Unrestricted, and which commands are allowed with
// any arguments. Keys and channels are checked only for the remaining commands (check.go).
//
// A deleted user has no permissions, so a session can safely keep its pointer.
//
// All exported functions are safe for concurrent use, except the methods of Log.
//
// Rule semantics, ordering and output follow Redis 7.2 (acl.c). docs/compatibility.md lists three
// differences, which ensure that printed rules can always be parsed again.
package acl
