package groupsetup

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/protocol"
)

// maxChanged is the number of changed users above which all are checked, so that their names need no more memory.
const maxChanged = 1 << 16

// dueUsers says which users the next check must look at. A command thus costs only the users that it has changed.
type dueUsers struct {
	all    bool // a listing has changed
	values bool // any value may have to end, because the master, the members or the state of the site has changed
	names  map[string]bool
}

func (d *dueUsers) add(name string) {
	if d.all = d.all || len(d.names) >= maxChanged; d.all {
		return
	}
	if d.names == nil {
		d.names = map[string]bool{}
	}
	d.names[name] = true
}

// valuesIn returns the keys of the values that are due.
func (d *dueUsers) valuesIn(values valueTable) (keys []Key) {
	if d.all || d.values {
		for k, v := range values {
			if v.mayEnd() {
				keys = append(keys, k)
			}
		}
		return keys
	}
	for name := range d.names {
		if k := (Key{User, name}); values[k] != nil && values[k].mayEnd() {
			keys = append(keys, k)
		}
	}
	return keys
}

// findings holds the notice of each user that has one, without the user's name.
type findings map[string]protocol.Condition

// put records a user's notice, or its end, and reports whether that is a change.
func (f findings) put(name string, c protocol.Condition) (changed bool) {
	old := f[name]
	if f[name] = c; c.Kind == "" {
		delete(f, name)
	}
	return c != old
}

// notices returns one notice for all users with the same finding. All nodes word it alike, so status prints it once.
func (f findings) notices() (all protocol.Conditions) {
	users := map[protocol.Condition][]string{}
	for _, name := range slices.Sorted(maps.Keys(f)) {
		c := f[name]
		if users[c] = append(users[c], name); len(users[c]) == 1 {
			all = append(all, c)
		}
	}
	for i, c := range all {
		all[:i+1].About(shownNames(users[c])...)
		all[i].Text = "user " + someNames(users[c]) + " " + c.Text
	}
	return all
}

// shownNames returns the first names, in a form that is safe for a terminal.
func shownNames(names []string) (shown []string) {
	const most = 10
	for _, name := range names[:min(len(names), most)] {
		shown = append(shown, strings.Trim(strconv.Quote(name), `"`))
	}
	return shown
}

func someNames(names []string) string {
	shown := shownNames(names)
	if more := len(names) - len(shown); more > 0 {
		shown = append(shown, "and "+strconv.Itoa(more)+" more")
	}
	return strings.Join(shown, ", ")
}
