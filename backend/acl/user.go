package acl

import (
	"slices"
	"strings"
	"sync/atomic"

	"holdfast/backend/command"
)

// User is an ACL user. A nil *User represents the server itself, for example when it applies the replication
// stream, and has all permissions.
type User struct {
	name  string
	now   atomic.Pointer[rights]
	group atomic.Pointer[groupPassword] // passwords from the `password` directive; nil if there are none, and for all but the default user and protocol.GroupUser
}

// rights holds a user's flags, passwords and selectors. It is immutable once a User points to it.
type rights struct {
	enabled      bool
	noPass       bool
	skipSanitize bool     // skip deep validation of RESTORE payloads
	passwords    []string // password hashes, in the order they were added
	selectors    []selector

	// The settle method precomputes these fields to speed up permission checks.
	everything bool       // some selector allows all commands, keys and channels
	free       commandSet // commands allowed with any arguments
}

// gone is the empty set of rights given to deleted users.
var gone = (&rights{}).settle()

// newRights returns the rights of a new user, who has no permissions.
func newRights(openChannels bool) *rights {
	return &rights{selectors: []selector{newSelector(openChannels)}}
}

// defaultRights returns the initial rights of the default user: all permissions and no password.
func defaultRights() *rights {
	r := newRights(true)
	r.enabled, r.noPass = true, true
	own := r.own()
	own.allowAll()
	own.allKeys = true
	return r.settle()
}

// own returns the root selector, which holds the rules outside parentheses.
func (r *rights) own() *selector { return &r.selectors[0] }

// clone returns a copy that may be changed.
func (r *rights) clone() *rights {
	c := *r
	c.passwords = slices.Clone(r.passwords)
	c.selectors = make([]selector, len(r.selectors))
	for i := range r.selectors {
		c.selectors[i] = r.selectors[i].clone()
	}
	return &c
}

// settle precomputes the fields that speed up permission checks.
func (r *rights) settle() *rights {
	r.everything, r.free = false, newCommandSet()
	for i := range r.selectors {
		s := &r.selectors[i]
		r.everything = r.everything || s.everything()
		command.Each(func(c *command.Command) {
			if s.mayRunAny(c) && (s.allKeys || !c.HasKeys()) && (s.allChannels || !c.HasChannels()) {
				r.free.put(c.ID, true)
			}
		})
	}
	return r
}

// Name returns the user's name; empty for the server itself.
func (u *User) Name() string {
	if u == nil {
		return ""
	}
	return u.name
}

// Unrestricted reports whether the user may run every command with every argument.
func (u *User) Unrestricted() bool { return u == nil || u.now.Load().everything }

// Enabled reports whether one can log in as the user.
func (u *User) Enabled() bool { return u.now.Load().enabled }

// NoPass reports whether the user accepts any password.
func (u *User) NoPass() bool {
	g := u.group.Load()
	return u.now.Load().noPass && (g == nil || !g.required)
}

// SkipsSanitize reports whether the user's RESTORE payloads are exempt from deep validation under
// `sanitize-dump-payload clients`. The server itself is exempt.
func (u *User) SkipsSanitize() bool { return u == nil || u.now.Load().skipSanitize }

// Flags returns the user's flags as rules, such as "on" and "nopass".
func (u *User) Flags() []string { return u.effective().flags() }

func (r *rights) flags() (words []string) {
	if r.enabled {
		words = append(words, "on")
	} else {
		words = append(words, "off")
	}
	if r.noPass {
		words = append(words, "nopass")
	}
	if r.skipSanitize {
		return append(words, "skip-sanitize-payload")
	}
	return append(words, "sanitize-payload")
}

// Passwords returns the SHA-256 of each of the user's passwords, in hex.
func (u *User) Passwords() []string { return slices.Clone(u.effective().passwords) }

// Grant is the text form of a selector: its command rules, key patterns and channel patterns.
type Grant struct{ Commands, Keys, Channels string }

// Grants returns the user's selectors, root selector first.
func (u *User) Grants() []Grant {
	r := u.now.Load()
	all := make([]Grant, len(r.selectors))
	for i := range r.selectors {
		s := &r.selectors[i]
		all[i] = Grant{s.commandWords(), strings.Join(s.keyWords(), " "), strings.Join(s.channelWords(), " ")}
	}
	return all
}

// Rules returns the user's rules as an ACL file stores them. Parsing them yields an identical user.
func (u *User) Rules() string {
	r := u.now.Load()
	words := r.flags()
	for _, p := range r.passwords {
		words = append(words, "#"+p)
	}
	for i := range r.selectors {
		text := r.selectors[i].describe()
		if i > 0 {
			text = "(" + text + ")"
		}
		words = append(words, text)
	}
	return strings.Join(words, " ")
}
