package acl

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
)

// DefaultName is the user that every connection belongs to before it logs in.
const DefaultName = "default"

// Users is the set of a server's users. It always contains the default user.
type Users struct {
	// Warn receives warnings about deprecated and ignored rules. Set it before applying any rule.
	// It is called with the lock held.
	Warn func(text string)
	// OnChange receives each change of a user's rules, which are "" if there is no such user. It is called with the lock held.
	OnChange func(name, before, after string)

	mu           sync.RWMutex
	byName       map[string]*User
	first        *User
	component    *User // protocol.GroupUser; not in byName, so it is never listed, saved or replicated
	hasPeerUser  atomic.Bool
	openChannels bool
	named        func(full string) *command.Command
	fileText     string // contents of the ACL file when it was last loaded or saved
}

// NewUsers returns a set that contains only the default user, who has all permissions and needs no
// password.
func NewUsers() *Users {
	u := &Users{first: &User{name: DefaultName}, component: &User{name: protocol.GroupUser}, named: command.Named}
	u.first.now.Store(defaultRights())
	own := *u.first.now.Load()
	own.noPass = false
	u.component.now.Store(&own)
	u.byName = map[string]*User{DefaultName: u.first}
	return u
}

// OpenChannels sets whether new users may use all channels (acl-pubsub-default).
func (u *Users) OpenChannels(yes bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.openChannels = yes
}

// NameBy sets the function that looks up the command names in rules applied from now on. Sentinels use
// it because they have their own commands. By default, names refer to the commands of a data node.
func (u *Users) NameBy(find func(full string) *command.Command) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.named = find
}

// Default returns the default user.
func (u *Users) Default() *User { return u.first }

// Open reports whether clients are logged in as the default user without authenticating.
func (u *Users) Open() bool {
	return u.first.NoPass() && u.first.Enabled()
}

// Find returns a user by its name; nil when there is none.
func (u *Users) Find(name string) *User {
	u.mu.RLock()
	defer u.mu.RUnlock()
	return u.byName[name]
}

// All returns the users in the order of their names.
func (u *Users) All() []*User {
	u.mu.RLock()
	defer u.mu.RUnlock()
	return slices.SortedFunc(maps.Values(u.byName), func(a, b *User) int { return strings.Compare(a.name, b.name) })
}

// Login returns the user whose name and password are given; nil when they are
// wrong, or the user is off.
func (u *Users) Login(name, password []byte) *User {
	if user := u.Resolve(string(name)); user != nil && user.effective().accepts(password) {
		return user
	}
	return nil
}

// ErrName is returned for an invalid user name.
var ErrName = errors.New("Usernames can't contain spaces or null characters")

// Set applies rules to a user atomically, creating the user if necessary. It returns the same errors as ACL SETUSER.
func (u *Users) Set(name string, words []string) (*User, error) {
	if hasBlank(name) {
		return nil, ErrName
	}
	if name == protocol.GroupUser {
		return nil, errBuiltIn
	}
	rules, unclosed := join(words)
	if unclosed != "" {
		return nil, fmt.Errorf("Unmatched parenthesis in acl selector starting at '%s'.", unclosed)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	user := u.byName[name]
	e := u.editor()
	if user != nil {
		e.rights = user.now.Load().clone()
	}
	for _, rule := range rules {
		if err := e.apply(rule); err != nil {
			return nil, fmt.Errorf("Error in ACL SETUSER modifier '%s': %w", rule, err)
		}
	}
	if user == nil {
		user = &User{name: name}
		u.byName[name] = user
	}
	u.assign(user, e.settle())
	return user, nil
}

// Copy gives the user of the same name the rules of a user from another set, and creates it if necessary.
func (u *Users) Copy(from *User) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byName[from.name] == nil {
		u.byName[from.name] = &User{name: from.name}
	}
	u.assign(u.byName[from.name], from.now.Load())
}

// editor returns a rule editor that starts with the rights of a new user, who has no permissions.
func (u *Users) editor() *editor {
	return &editor{rights: newRights(u.openChannels), named: u.named, openChannels: u.openChannels, warn: u.Warn}
}

// SetPassword implements requirepass: it replaces the default user's passwords. An empty password
// normally sets nopass. If Holdfast's separate `password` directive is set, an empty password only
// removes the passwords from the user's ACL rules, because nopass would be replicated and could leave
// another node unprotected.
func (u *Users) SetPassword(password string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	r := u.first.now.Load().clone()
	r.passwords, r.noPass = nil, password == "" && u.first.group.Load() == nil
	if password != "" {
		r.passwords = []string{hash(password)}
	}
	u.assign(u.first, r.settle())
}

// Delete removes a user and returns it; nil when it is not there. The default user
// cannot be removed.
func (u *Users) Delete(name string) *User {
	u.mu.Lock()
	defer u.mu.Unlock()
	user := u.byName[name]
	if user == nil || user == u.first {
		return nil
	}
	delete(u.byName, name)
	u.assign(user, gone)
	return user
}

// Changed reports whether the users differ from the initial state in anything but the default user's password.
func (u *Users) Changed() bool {
	u.mu.RLock()
	defer u.mu.RUnlock()
	now, plain := u.first.now.Load(), defaultRights()
	plain.passwords, plain.noPass = now.passwords, now.noPass
	told := &User{name: DefaultName}
	told.now.Store(plain)
	return len(u.byName) > 1 || told.Rules() != u.first.Rules()
}
