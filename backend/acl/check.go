package acl

import (
	"bytes"

	"holdfast/backend/command"
)

// Reason says why an ACL check denied a request. Higher values are more specific. For example,
// DeniedKey is higher than DeniedCommand, because it means that the command itself was allowed.
type Reason uint8

// Denial reasons. DeniedAuth and DeniedCertificate appear only in the ACL log.
const (
	Allowed Reason = iota
	DeniedCommand
	DeniedKey
	DeniedAuth
	DeniedChannel
	DeniedCertificate
)

// String returns the reason as ACL LOG prints it.
func (r Reason) String() string {
	return [...]string{"allowed", "command", "key", "auth", "channel", "tls-cert"}[r]
}

// Denial is the result of a permission check. For a denied request, it identifies the offending argument.
type Denial struct {
	Reason Reason
	Arg    int
}

// OK reports whether the request is allowed.
func (d Denial) OK() bool { return d.Reason == Allowed }

// Text returns Redis's message for the denial, without an error code and without the name of the key or channel.
func (d Denial) Text(u *User, c *command.Command) string {
	switch d.Reason {
	case DeniedKey:
		return "No permissions to access a key"
	case DeniedChannel:
		return "No permissions to access a channel"
	}
	return "User " + u.Name() + " has no permissions to run the '" + c.Full + "' command"
}

// FullText is like Text, but names the denied key or channel.
func (d Denial) FullText(u *User, c *command.Command, args [][]byte) string {
	if d.Reason != DeniedKey && d.Reason != DeniedChannel {
		return d.Text(u, c)
	}
	return "User " + u.Name() + " has no permissions to access the '" + string(args[d.Arg]) + "' " + d.Reason.String()
}

// Check checks the user's permission for a request. args is a complete request for command c, with valid
// arity. Check does not allocate.
func (u *User) Check(c *command.Command, args [][]byte) Denial {
	if u == nil {
		return Denial{}
	}
	r := u.now.Load()
	if r.everything || r.free.has(c.ID) {
		return Denial{}
	}
	return r.check(c, args)
}

// check allows a request if any of the user's selectors allows it. Otherwise it returns the most
// specific denial; if several have the same reason, it picks the denial whose key or channel comes
// last in the request.
func (r *rights) check(c *command.Command, args [][]byte) Denial {
	most := Denial{Reason: DeniedCommand}
	for i := range r.selectors {
		d := r.selectors[i].check(c, args)
		if d.OK() {
			return d
		}
		if d.Reason > most.Reason || d.Reason == most.Reason && d.Arg > most.Arg {
			most = d
		}
	}
	return most
}

func (s *selector) check(c *command.Command, args [][]byte) (d Denial) {
	if !s.mayRun(c, args) {
		return Denial{Reason: DeniedCommand}
	}
	if !s.allKeys {
		c.Keys(args, func(i int, flags command.KeyFlags) {
			if d.OK() && flags&command.NotKey == 0 && !s.mayTouch(args[i], flags) {
				d = Denial{DeniedKey, i}
			}
		})
	}
	if d.OK() && !s.allChannels {
		c.Channels(args, func(i int, pattern bool) {
			if d.OK() && !s.allowsChannel(args[i], pattern) {
				d = Denial{DeniedChannel, i}
			}
		})
	}
	return d
}

// mayRunAny reports whether the command is allowed regardless of its first argument. Authentication commands
// are always allowed.
func (s *selector) mayRunAny(c *command.Command) bool {
	return s.commands.has(c.ID) || c.Has(command.NoAuth)
}

func (s *selector) mayRun(c *command.Command, args [][]byte) bool {
	if s.mayRunAny(c) || s.mayRunAsProxy(c, args) {
		return true
	}
	if len(args) > 1 {
		for _, word := range s.firstArgs[c.ID] {
			if bytes.EqualFold(args[1], []byte(word)) {
				return true
			}
		}
	}
	return false
}

// needs returns the access that a command requires for a key. Commands that only test for existence need
// neither read nor write access, but the key must still match a pattern.
func needs(flags command.KeyFlags) (a access) {
	if flags&command.KeyAccess != 0 {
		a |= mayRead
	}
	if flags&(command.KeyInsert|command.KeyDelete|command.KeyUpdate) != 0 {
		a |= mayWrite
	}
	return a
}

func (s *selector) mayTouch(key []byte, flags command.KeyFlags) bool {
	if s.allKeys {
		return true
	}
	want := needs(flags)
	for i := range s.keys {
		k := &s.keys[i]
		if k.access&want == want && command.Match([]byte(k.pattern), key, false) {
			return true
		}
	}
	return false
}

// allowsChannel reports whether the selector allows publishing or subscribing to a channel. A pattern subscription
// must equal an allowed pattern literally, because the matcher cannot decide whether one pattern covers
// another.
func (s *selector) allowsChannel(channel []byte, pattern bool) bool {
	if s.allChannels {
		return true
	}
	for _, c := range s.channels {
		if pattern && c == string(channel) || !pattern && command.Match([]byte(c), channel, false) {
			return true
		}
	}
	return false
}

// MayHear reports whether any selector of the user allows a channel or channel pattern, regardless of the
// command. It decides whether a subscription survives an ACL change.
func (u *User) MayHear(channel string, pattern bool) bool {
	if u == nil {
		return true
	}
	r := u.now.Load()
	for i := range r.selectors {
		if r.selectors[i].allowsChannel([]byte(channel), pattern) {
			return true
		}
	}
	return false
}

// MayReadAny reports whether one selector allows both the request and read access to all keys. SORT's BY and
// GET options require this because they construct key names.
func (u *User) MayReadAny(c *command.Command, args [][]byte) bool {
	if u.Unrestricted() {
		return true
	}
	r := u.now.Load()
	for i := range r.selectors {
		s := &r.selectors[i]
		if s.check(c, args).OK() && s.readsAll() {
			return true
		}
	}
	return false
}

func (s *selector) readsAll() bool {
	if s.allKeys {
		return true
	}
	for _, k := range s.keys {
		if k.pattern == "*" && k.access&mayRead != 0 {
			return true
		}
	}
	return false
}
