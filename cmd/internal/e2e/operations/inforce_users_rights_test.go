package operations

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// These words follow the passwords in accounts. Each restricts another part of a user's rights.
const (
	isOff      = "~off"
	isReadOnly = "~read-only"
	isConfined = "~confined" // to the keys own:*
)

var restrictions = []string{isConfined, isOff, isReadOnly}

func wordsIf(list string, keep func(word string) bool) string {
	return strings.Join(slices.DeleteFunc(strings.Fields(list), func(word string) bool { return !keep(word) }), " ")
}

func rightsOf(line string) string { return wordsIf(line, func(w string) bool { return w[0] == '~' }) }
func passwordsOf(line string) string {
	return wordsIf(line, func(w string) bool { return w[0] != '~' })
}

func withWord(list, word string, has bool) string {
	if has {
		return joinPasswords(list, word)
	}
	return wordsIf(list, func(w string) bool { return w != word })
}

// editedRights applies to a user the parts in which a line has changed.
func editedRights(user, before, after string) string {
	for _, word := range restrictions {
		if after != "" && (before == "" || hasPassword(before, word) != hasPassword(after, word)) {
			user = withWord(user, word, hasPassword(after, word))
		}
	}
	return user
}

// list gives a machine a new listing.
func (r *userRule) list(f *userFiles, next accounts) {
	for name, line := range next {
		r.rights[name] = editedRights(r.rights[name], f.read[name], line)
	}
	f.read = maps.Clone(next)
}

// rightsOfLines returns the different rights that the lines of a user have.
func (r *userRule) rightsOfLines(name string) (all []string) {
	for _, f := range r.files {
		if line := f.read[name]; line != "" && !slices.Contains(all, rightsOf(line)) {
			all = append(all, rightsOf(line))
		}
	}
	return all
}

// release ends what commands have done to a user.
func (r *userRule) release(name string) {
	if delete(r.held, name); len(r.rightsOfLines(name)) == 1 {
		r.rights[name], r.unsure[name] = r.rightsOfLines(name)[0], false
	}
}

// overridden returns what a user would be with an edit, and whether a command prevents that.
func (r *userRule) overridden(name, before, after string) (string, bool) {
	h := r.held[name]
	switch {
	case h == nil || before == after:
		return "", false
	case after == "":
		return "", h.passwords != "" && (r.inFiles(name) == "" || name == "default")
	}
	listed := func(w string) bool {
		return w[0] == '~' || slices.ContainsFunc(r.files, func(f *userFiles) bool { return hasPassword(f.read[name], w) })
	}
	user := editedRights(h.passwords, before, after)
	added := wordsIf(passwordsOf(after), func(w string) bool { return !hasPassword(before+" "+user, w) })
	if added != "" || wordsIf(before, func(w string) bool { return hasPassword(user, w) && !listed(w) }) != "" {
		user = joinPasswords(wordsIf(user, listed), added)
	}
	return user, user != h.passwords || h.passwords == ""
}

// checkOverrides requires that a reload names exactly the overridden edits. In every other step it runs the commands
// that the reload has printed.
func (g *userGroup) checkOverrides(m *userMachine, before userFiles, said string, status int) {
	if (status == 1) != strings.Contains(said, "overrides the edit") || status > 1 || strings.Contains(said, "pw-") {
		g.t.Fatalf("the reload of %s exits with %d:\n%s", m.host, status, said)
	}
	for _, name := range ruledUsers {
		wanted, overridden := g.rule.overridden(name, before.read[name], m.read[name])
		remedy := regexp.MustCompile(`edit of user ` + name + `\..*\n +holdfast (.*)`).FindStringSubmatch(said)
		switch {
		case g.open[name]:
		case (remedy != nil) != (overridden && (before.generated == nil || m.read[name] != "")):
			g.t.Fatalf("the edit of %s at %s is overridden: %v\n%s\n%s", name, m.host, overridden, said, g.describe())
		case remedy == nil || name == "default" || g.steps%2 == 0:
		case strings.HasPrefix(remedy[1], "config reset"):
			deleted := g.rule.held[name].passwords == ""
			if g.handBack(name); !deleted && !g.open[name] && g.rule.inForce()[name] != wanted {
				g.t.Fatalf("%s does not lead to %q\n%s", remedy[1], wanted, g.describe())
			}
			g.catchUp()
		default:
			g.t.Log(remedy[1])
			harness.MustRun(g.t, "sh", "-c", `"$0" `+remedy[1], harness.Program())
			g.rule.command(name, wanted)
			g.catchUp()
		}
	}
}

// toggle edits the lines, so that one part of the user's rights becomes the opposite of what the files give it now.
func (g *userGroup) toggle(name, word string, at []*userMachine) {
	for _, m := range at {
		line := m.file[name]
		if line == "" {
			line = g.newPassword(name)
		}
		g.edit(name, withWord(line, word, !hasPassword(g.rule.rights[name], word)), m)
	}
}

// checkRights tries reads and a write with each login, at every endpoint, and the reads also at every node.
func (g *userGroup) checkRights() error {
	inForce := g.rule.inForce()
	for _, l := range g.logins {
		user := inForce[l.name]
		if g.open[l.name] || !logsIn(user, l.password) {
			continue
		}
		for _, m := range g.running() {
			allowed := map[string]bool{"GET own:1": true, "GET other": !hasPassword(user, isConfined)}
			if err := g.tryAs(l, m.addr("node"), allowed); err != nil {
				return err
			}
			allowed["SET own:1 1"] = !hasPassword(user, isReadOnly)
			if err := g.tryAs(l, m.addr("proxy"), allowed); err != nil {
				return err
			}
		}
	}
	return nil
}

func logsIn(user, password string) bool {
	return hasPassword(user, password) && !hasPassword(user, isOff)
}

func (g *userGroup) tryAs(l drawnLogin, addr string, allowed map[string]bool) error {
	c, err := client.Dial(g.t.Context(), addr, client.Options{User: l.name, Password: l.password, Timeout: time.Minute})
	if err != nil {
		return fmt.Errorf("%v at %s: %w", l, addr, err)
	}
	defer c.Close()
	for request, want := range allowed {
		if v, err := c.Do(g.t.Context(), strings.Fields(request)...); (err == nil) != want || !want && !strings.HasPrefix(v.Text, "NOPERM") {
			return fmt.Errorf("wrong rights: %s of %s at %s answers %q, %v", request, l.name, addr, v.Text, err)
		}
	}
	return nil
}

func (g *userGroup) textOf(m *userMachine) string {
	text, _ := os.ReadFile(g.usersPath(m))
	return string(text)
}

// loads sends ACL LOAD to a machine's endpoint, and reports whether it has succeeded. It must fail if it would ignore
// or undo an edit, and may fail only while the files differ.
func (g *userGroup) loads(at *userMachine) bool {
	master, mustFail, mayFail := g.leader(), false, len(g.open) > 0
	for _, m := range g.all {
		mustFail = mustFail || m.runs() && !maps.Equal(m.file, m.read) && !maps.Equal(m.file, master.file)
		mayFail = mayFail || !maps.Equal(m.read, master.read)
	}
	for name, line := range master.file {
		if len(g.rule.rightsOfLines(name)) > 1 && g.rule.held[name] == nil && !g.open[name] {
			mustFail = mustFail || rightsOf(line) != editedRights(g.rule.rights[name], master.read[name], line)
		}
	}
	var err error
	g.await("ACL LOAD is answered", func() bool {
		_, err = g.try(at, "proxy", "ACL", "LOAD")
		return err == nil || strings.Contains(err.Error(), "repeat ACL LOAD")
	})
	if g.t.Log("ACL LOAD: ", err); err == nil && mustFail || err != nil && !mustFail && !mayFail {
		g.t.Fatalf("ACL LOAD at %s answers %v\n%s", at.host, err, g.describe())
	}
	return err == nil
}

// loadAtNode sends ACL LOAD to a replica, which takes it like a reload. After an OK, the edit must be in force.
func (g *userGroup) loadAtNode(m *userMachine) {
	if !m.runs() || m == g.leader() {
		g.saveOrLoad("load", m)
		return
	}
	g.mend(m)
	_, err := g.try(m, "node", "ACL", "LOAD")
	before, waits := m.read, false
	g.rule.read(m.userFiles)
	m.text = g.textOf(m)
	for _, name := range ruledUsers {
		_, overridden := g.rule.overridden(name, before[name], m.read[name])
		user := g.rule.inForce()[name]
		kept := wordsIf(passwordsOf(before[name]), func(w string) bool { return !hasPassword(m.read[name], w) && hasPassword(user, w) })
		waits = waits || overridden || g.rule.inFiles(name) != "" && (kept != "" || before[name] != "" && m.read[name] == "" && user != "")
	}
	if (err != nil) != waits && len(g.open) == 0 {
		g.t.Fatalf("ACL LOAD at the node of %s answers %v\n%s", m.host, err, g.describe())
	}
}

// loadAsLimitedUser requires that ACL LOAD names a replica's edit, on a shared and on a dedicated connection of a user
// who may do little else.
func (g *userGroup) loadAsLimitedUser(replica *userMachine) {
	g.send(replica, "proxy", strings.Fields("ACL SETUSER loader on >p ~* +acl|load +@transaction")...)
	g.catchUp()
	g.edit("carla", g.newPassword("carla"), replica)
	c := testkit.DialRaw(g.t, replica.addr("proxy"))
	expect := func(request, want string) {
		var reply string
		g.await(request+" is answered", func() bool { reply = c.Do(strings.Fields(request)...); return !strings.Contains(reply, "TRYAGAIN") })
		if !strings.Contains(reply, want) {
			g.t.Fatalf("%s answers %q, want %q", request, reply, want)
		}
	}
	expect("AUTH loader p", "OK")
	expect("ACL LOAD", replica.addr("node")+" has an edit")
	expect("WATCH k", "OK")
	g.edit("carla", "", replica)
	expect("ACL LOAD", "has missed an edit of user alice")
	expect("MULTI", "OK")
	expect("ACL LOAD", "QUEUED")
	expect("EXEC", "outside a transaction")
}
