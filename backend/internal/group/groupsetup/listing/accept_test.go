package listing

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// disk is a machine's directory with its files.
type disk struct {
	id      string
	history History
	users   Users
}

// cluster reports each change of its disks to a Known, through the encoding.
type cluster struct {
	Known
	disks  [3]disk
	serial int
}

func (c *cluster) fresh() string {
	c.serial++
	return fmt.Sprint(c.serial)
}

// run starts or reloads a machine with this disk, and returns the edits.
func (c *cluster) run(machine int, d disk) []Edit {
	d.history = d.history.With(c.fresh())
	before := c.Files()
	l, edits := c.Accept(d.id, Parse(Listing{Users: d.users, History: d.history}.Encode()))
	delete(c.Listings, c.disks[machine].id)
	c.disks[machine], c.Listings[d.id] = d, l
	for _, id := range slices.Sorted(maps.Keys(c.Listings)) {
		c.Listings[id] = Parse(c.Settle(id, c.Listings[id]).Encode())
	}
	c.Retired = c.Retired.With(RetiredBy(before, c.Files()))
	return edits
}

// inForce returns the logins of the lines that count.
func (c *cluster) inForce() (all []string) {
	for _, l := range c.Listings {
		for name, rules := range l.Users {
			for _, login := range logins(name, rules) {
				all = append(all, name+" "+login)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func (d disk) with(name, rules string) disk {
	d.users = maps.Clone(d.users)
	d.users.put(name, rules)
	return d
}

// Machines are edited, and return with any of their earlier disks: rolled back, copied, or emptied but for the file.
func TestOldDisksRestoreNothing(t *testing.T) {
	for seed := range uint64(300) {
		r, c := rand.New(rand.NewPCG(seed, 0)), &cluster{Known: Known{Listings: map[string]Listing{}}}
		for m := range c.disks {
			c.run(m, disk{id: c.fresh(), users: Users{"default": plainDefault}})
		}
		var earlier [3][]disk
		var ever []string // the logins that have been in force
		for step := range 40 {
			m, name, before := r.IntN(3), string(rune('a'+r.IntN(2))), c.inForce()
			earlier[m], ever = append(earlier[m], c.disks[m]), append(without(ever, before), before...)
			line := []string{"", "on #" + c.fresh() + " +@all", "off #" + c.fresh() + " -@all"}[r.IntN(3)]
			fail := func(what string) {
				t.Fatalf("seed %d, step %d: %s\nbefore: %q\nnow:    %q", seed, step, what, before, c.inForce())
			}
			switch old, action := earlier[m][r.IntN(len(earlier[m]))], r.IntN(5); action {
			case 0:
				wasOld := c.Listings[c.disks[m].id].Ignores(name)
				if c.run(m, c.disks[m].with(name, line)); !wasOld && c.Listings[c.disks[m].id].Users[name] != line {
					fail("an edit is ignored")
				}
			case 1:
				for m := range c.disks {
					c.run(m, c.disks[m].with(name, line))
				}
				isOther := func(login string) bool {
					return strings.HasPrefix(login, name+" #") && !strings.Contains(line, login[1:]+" ")
				}
				if line != "" && slices.ContainsFunc(c.inForce(), isOther) {
					fail("a password outlasts its replacement in all files")
				}
			default:
				sameNode := action == 2 && old.id == c.disks[m].id
				if !sameNode {
					old.id = c.fresh()
				}
				if action == 4 {
					old.history = nil
				}
				if edits := c.run(m, old); len(edits) > 0 {
					fail(fmt.Sprint("an old disk has the edits ", edits))
				}
				now := c.inForce()
				added := without(now, before)
				if len(without(added, ever)) < len(added) || sameNode && !slices.Equal(now, before) {
					fail("an old disk changes the logins")
				}
			}
		}
	}
}

func TestHistoryAndRetiredAreBounded(t *testing.T) {
	h := History{"first"}
	for i := range 2 * maxHistory {
		h = h.With(fmt.Sprint(i))
	}
	if len(h) != maxHistory || h[0] != "first" || h.Version() != fmt.Sprint(2*maxHistory-1) {
		t.Errorf("the history has %d versions, from %s to %s", len(h), h[0], h.Version())
	}
	last := retiredEntry("u", "user")
	r := Retired(strings.Repeat("x", maxRetired*retiredSize)).With(Retired(last))
	if len(r) != maxRetired*retiredSize || !r.entries()[last] {
		t.Errorf("%d bytes are retired", len(r))
	}
}
