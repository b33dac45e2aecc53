// Package rename implements the rename-command directive.
package rename

import (
	"errors"
	"fmt"
	"strings"

	"holdfast/backend/command"
	"holdfast/conf"
)

// Table maps the lowercase names affected by rename-command to their commands. A nil value means that the
// name is disabled.
type Table map[string]*command.Command

// New builds a Table from the rename-command directives. It returns nil if there are none, so that
// callers can skip the table with a nil check. As in Redis, the directives apply in order, so a name
// freed by one can be used by the next.
func New(all []conf.Rename) (Table, error) {
	if len(all) == 0 {
		return nil, nil
	}
	r := make(Table)
	for _, change := range all {
		if err := r.add(strings.ToLower(change.From), strings.ToLower(change.To)); err != nil {
			return nil, fmt.Errorf("rename-command %s %q: %w", change.From, change.To, err)
		}
	}
	return r, nil
}

var (
	errNoCommand = errors.New("No such command in rename-command. Check the spelling: the command that you meant to disable would stay enabled")
	errNameInUse = errors.New("Target command name already exists")
)

func (r Table) add(from, to string) error {
	c := r.lookup(from)
	switch {
	case c == nil && strings.Contains(from, "."): // a module command; modules are not supported
		return nil
	case c == nil:
		return errNoCommand
	}
	r[from] = nil
	if to == "" {
		return nil
	}
	if r.lookup(to) != nil {
		return errNameInUse
	}
	r[to] = c
	return nil
}

// lookup returns the command that goes by name after the renames so far, or nil if there is none. name
// must be lowercase.
func (r Table) lookup(name string) *command.Command {
	if c, renamed := r[name]; renamed {
		return c
	}
	return command.Lookup([]byte(name))
}

// Find returns the command that a request invokes, taking renamed and disabled commands into account.
func (r Table) Find(args [][]byte) *command.Command {
	if c, renamed := r[strings.ToLower(string(args[0]))]; renamed {
		return c.Resolve(args)
	}
	return command.Find(args)
}

// Disables reports whether rename-command has left c without a name.
func (r Table) Disables(c *command.Command) bool {
	now, renamed := r[c.Name]
	if c.Parent != nil || !renamed || now == c {
		return false
	}
	for _, named := range r {
		if named == c {
			return false
		}
	}
	return true
}

// RestoreName replaces the command's name in a request by its real one. All requests that the node
// keeps, shows or replicates have real names, so that every node understands them.
func RestoreName(c *command.Command, args [][]byte) {
	if c.Parent != nil {
		c = c.Parent
	}
	args[0] = []byte(c.Name)
}
