package operations

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

const ruledPassword = "secret-of-the-group"

type userMachine struct {
	*servedMachine
	*userFiles
	spoiled bool   // its file is missing or unreadable
	edited  bool   // since the last ACL SAVE or ACL LOAD
	text    string // of the ACL file, when the node last read or wrote it

	missedSave    accounts // of ACL SAVE or ACL LOAD while it was down
	missedRewrite bool
}

func (m *userMachine) runs() bool { return slices.Contains(m.machines, m.servedMachine) }

// userGroup performs an operator's steps, and follows them in a userRule.
type userGroup struct {
	*scene
	all     []*userMachine
	aclFile bool // otherwise holdfast.toml has user lines
	rule    userRule
	logins  []drawnLogin
	backup  *userBackup
	steps   int

	// open has the users for which the manual allows several outcomes. Their logins may differ from the model if
	// status names them.
	open map[string]bool
}

func startUserGroup(t *testing.T, program string, aclFile bool) *userGroup {
	g := &userGroup{scene: &scene{t: t, store: t.TempDir()}, aclFile: aclFile, rule: userRule{held: map[string]*heldUser{}, rights: accounts{}, unsure: map[string]bool{}},
		logins: []drawnLogin{{"default", ruledPassword}}, open: map[string]bool{}}
	first := accounts{"alice": g.newPassword("alice"), "bruno": g.newPassword("bruno")}
	for _, served := range g.machinesWithFiles(program) {
		m := &userMachine{servedMachine: served, userFiles: &userFiles{file: maps.Clone(first)}}
		g.all, g.rule.files = append(g.all, m), append(g.rule.files, m.userFiles)
		g.write(m)
	}
	g.machines = nil
	g.begin(g.all...)
	return g
}

func (g *userGroup) newPassword(name string) string {
	password := fmt.Sprintf("pw-%04d", len(g.logins))
	g.logins = append(g.logins, drawnLogin{name, password})
	return password
}

func (g *userGroup) running() []*userMachine {
	return slices.DeleteFunc(slices.Clone(g.all), func(m *userMachine) bool { return !m.runs() })
}

// down returns the machine that is down, or nil.
func (g *userGroup) down() *userMachine {
	if i := slices.IndexFunc(g.all, func(m *userMachine) bool { return !m.runs() }); i >= 0 {
		return g.all[i]
	}
	return nil
}

// asked returns the machine at which the operator works in this step.
func (g *userGroup) asked() *userMachine { return g.running()[g.steps%len(g.machines)] }

func (g *userGroup) leader() *userMachine {
	master := g.master()
	return g.all[slices.IndexFunc(g.all, func(m *userMachine) bool { return m.servedMachine == master })]
}

func (g *userGroup) try(m *userMachine, component string, args ...string) (resp.Value, error) {
	return harness.DoWith(g.t, client.Options{Password: ruledPassword}, time.Minute, m.addr(component), args...)
}

// send repeats a request, which may be refused during an election.
func (g *userGroup) send(m *userMachine, component string, args ...string) (reply resp.Value) {
	harness.Await(g.t, 10*time.Second, fmt.Sprint(args), func() (err error) {
		reply, err = g.try(m, component, args...)
		return err
	})
	return reply
}

// catchUp waits until all running nodes have applied what the master has done.
func (g *userGroup) catchUp() {
	want := g.send(g.asked(), "proxy", "INCR", "barrier").Int
	for _, m := range g.running() {
		g.await(m.host+" has caught up", func() bool {
			v, _ := g.try(m, "node", "GET", "barrier")
			return v.Text == strconv.FormatInt(want, 10)
		})
	}
}

func userRules(name, passwords string) string {
	rules := "on ~* &* +@all"
	if name != "default" {
		rules += " -@admin"
	}
	for password := range strings.FieldsSeq(passwords) {
		switch password {
		case noPassword:
		case isOff:
			rules = "off" + strings.TrimPrefix(rules, "on")
		case isReadOnly:
			rules += " -@write"
		case isConfined:
			rules = strings.Replace(rules, "~*", "~own:*", 1)
		default:
			rules += " >" + password
		}
	}
	return rules
}

func (g *userGroup) usersPath(m *userMachine) string {
	if g.aclFile {
		return m.dir + "/users.acl"
	}
	return m.dir + "/holdfast.toml"
}

// write gives a machine the files that the model has for it.
func (g *userGroup) write(m *userMachine) {
	g.must(os.RemoveAll(g.usersPath(m)))
	var list, lines string
	for _, name := range slices.Sorted(maps.Keys(m.file)) {
		line := name + " " + userRules(name, m.file[name])
		list, lines = list+strconv.Quote(line)+", ", lines+"user "+line+"\n"
	}
	text := fmt.Sprintf("password = %q\nbackup-url = %q\n", ruledPassword, "file://"+g.store)
	if g.aclFile {
		text += fmt.Sprintf("[node]\naclfile = %q\n", g.usersPath(m))
		g.must(os.WriteFile(g.usersPath(m), []byte(lines), 0o600))
	} else if list != "" {
		text += "user = [" + list + "]\n"
	}
	g.must(os.WriteFile(m.dir+"/holdfast.toml", []byte(text), 0o600))
	m.spoiled = false
}

// edit changes a user's line, or deletes it if passwords is empty.
func (g *userGroup) edit(name, passwords string, at ...*userMachine) {
	for _, m := range at {
		if m.file[name], m.edited = passwords, true; passwords == "" {
			delete(m.file, name)
		}
		g.write(m)
	}
}

// spoil removes the file, or makes it unreadable even for root.
func (g *userGroup) spoil(m *userMachine) {
	g.must(os.RemoveAll(g.usersPath(m)))
	switch m.spoiled = true; g.steps % 3 {
	case 1:
		g.must(os.Mkdir(g.usersPath(m), 0o700))
	case 2:
		g.must(os.WriteFile(g.usersPath(m), []byte("user alice on +nosuch\n"), 0o600))
	}
}

func (g *userGroup) mend(at ...*userMachine) {
	for _, m := range at {
		if m.spoiled {
			g.write(m)
		}
	}
}

func (g *userGroup) reload(m *userMachine) {
	if !m.runs() {
		return
	}
	_, said, status := harness.Execute(g.t, time.Minute, "reload", strconv.Itoa(m.process.PID))
	before := *m.userFiles
	switch {
	case m.spoiled && status == 0:
		g.t.Fatalf("the reload of %s succeeds with a spoiled file\n%s", m.host, said)
	case m.spoiled:
		return
	}
	g.rule.read(m.userFiles)
	m.text = g.textOf(m)
	g.checkOverrides(m, before, said, status)
}

func (g *userGroup) stop(m *userMachine, kill bool) {
	if !kill {
		m.process.Stop(g.t.Context(), time.Minute)
	}
	m.lose()
}

func (g *userGroup) stopAll(kill bool) {
	var stops sync.WaitGroup
	for _, m := range g.running() {
		if !kill {
			stops.Go(func() { m.process.Stop(g.t.Context(), time.Minute) })
		}
	}
	stops.Wait()
	for _, m := range g.running() {
		m.lose()
	}
}

// takeDown stops a machine, and waits until the others serve. The sentinels are impatient only for that time.
func (g *userGroup) takeDown(m *userMachine, kill bool) {
	g.stop(m, kill)
	g.send(g.asked(), "sentinel", "SENTINEL", "SET", "mymaster", "down-after-milliseconds", "1000")
	g.master()
	g.catchUp()
	g.send(g.asked(), "sentinel", "SENTINEL", "SET", "mymaster", "down-after-milliseconds", "20000")
}

// begin starts machines, which are all that are down. One with a spoiled file must first refuse to start.
func (g *userGroup) begin(at ...*userMachine) {
	for _, name := range drawnUsers { // the order of the reports also decides between opposite edits
		outcomes := map[string]bool{}
		for first := range at {
			rights := g.rule.rights[name]
			for _, m := range slices.Concat(at[first:], at[:first]) {
				rights = editedRights(rights, m.read[name], m.file[name])
			}
			outcomes[rights] = true
		}
		if len(outcomes) > 1 {
			g.open[name] = true
		}
	}
	for name, h := range g.rule.held {
		adds := slices.ContainsFunc(at, func(m *userMachine) bool { return m.read[name] == "" && m.file[name] != "" })
		drops := slices.ContainsFunc(at, func(m *userMachine) bool { return m.read[name] != "" && m.file[name] == "" })
		if h.passwords == "" && adds && drops { // the order of their reports decides whether the deletion is forgotten
			g.open[name], h.doubtful = true, true
		}
	}
	for _, m := range at {
		if m.spoiled {
			m.start()
			select {
			case <-m.process.Done():
			case <-time.After(time.Minute):
				g.t.Fatalf("%s runs with a spoiled file", m.host)
			}
			g.mend(m)
		}
		m.start()
		g.machines = append(g.machines, m.servedMachine)
	}
	g.awaitWhole()
	g.catchUp()
	for _, m := range at {
		g.noteReturn(m)
	}
}

// noteReturn follows a machine that has started, and repeats the saves that it has missed.
func (g *userGroup) noteReturn(m *userMachine) {
	if saved := m.missedSave; saved != nil {
		edited := slices.ContainsFunc(g.all, func(other *userMachine) bool { return other.edited })
		if !edited || maps.Equal(g.onDisk(g.usersPath(m)), saved) {
			m.file = saved
		}
	}
	if g.rule.read(m.userFiles); m.missedRewrite {
		g.noteRewrite(m)
	}
	m.missedSave, m.missedRewrite, m.text = nil, false, g.textOf(m)
}

func (g *userGroup) failOver() {
	old := g.master()
	g.await("another master serves", func() bool {
		g.try(g.asked(), "sentinel", "SENTINEL", "FAILOVER", "mymaster") // refused while one runs
		if g.down() == nil {
			g.awaitWhole()
		}
		g.catchUp()
		return g.master() != old
	})
}

// change sends a command that leaves the user with these passwords.
func (g *userGroup) change(name, passwords, request string) {
	g.send(g.asked(), "proxy", strings.Fields(request)...)
	g.rule.command(name, passwords)
}

func (g *userGroup) setUser(name, passwords string) {
	g.change(name, passwords, "ACL SETUSER "+name+" reset "+userRules(name, passwords))
	if g.down() == nil && g.open[name] {
		g.rule.unsure[name] = true
		delete(g.open, name)
	}
}

// settle ends an open outcome by a command, after which the rule is exact again.
func (g *userGroup) settle(name string) {
	g.t.Logf("settle %s", name)
	g.setUser(name, g.newPassword(name))
}

func (g *userGroup) handBack(name string) {
	said, status := g.asked().tool("config", "reset", "user:"+name)
	if (status == 0) != (g.rule.inFiles(name) != "") && !g.open[name] {
		g.t.Fatalf("config reset exits with %d: %s\n%s", status, said, g.describe())
	}
	if status == 0 {
		if g.rule.release(name); g.rule.unsure[name] {
			g.open[name] = true
		}
	}
}

// saveOrLoad sends ACL SAVE or ACL LOAD.
func (g *userGroup) saveOrLoad(verb string, at *userMachine) {
	master := g.leader()
	if !at.runs() {
		at = g.asked()
	}
	if !g.aclFile || verb == "load" && master.spoiled {
		if _, err := g.try(g.asked(), "proxy", "ACL", verb); err == nil {
			g.t.Fatalf("ACL %s succeeds without a file", verb)
		}
		return
	}
	g.mend(g.all...)
	changed := map[*userMachine]bool{}
	for _, m := range g.running() {
		changed[m] = g.textOf(m) != m.text
	}
	switch {
	case verb == "load" && !g.loads(at):
		return
	case verb == "save" && changed[master]:
		if _, err := g.try(at, "proxy", "ACL", verb); err == nil {
			g.t.Fatal("ACL SAVE overwrites an edit")
		}
		return
	case verb == "save":
		g.send(at, "proxy", "ACL", verb)
	}
	g.catchUp()
	written := func(m *userMachine) accounts {
		switch {
		case verb == "load":
			return maps.Clone(master.file)
		case len(g.open) > 0 && m.runs() && !changed[m]:
			return g.onDisk(g.usersPath(m))
		}
		return g.rule.saved(m.userFiles)
	}
	if verb == "load" {
		g.rule.load(master.userFiles)
	}
	for _, m := range g.running() {
		next := written(m)
		if changed[m] && !maps.Equal(m.file, next) { // the node keeps its file
			for _, name := range ruledUsers {
				if verb == "load" && m.read[name] != next[name] {
					g.open[name] = true
				}
			}
			continue
		}
		g.rule.list(m.userFiles, next)
		m.file, m.edited, m.text = next, false, g.textOf(m)
	}
	if m := g.down(); m != nil {
		before, saved := m.read, written(m)
		if m.missedSave = maps.Clone(saved); verb == "load" {
			m.read = maps.Clone(saved)
		}
		harness.Await(g.t, 10*time.Second, "ACL "+verb+" takes effect", g.checkLogins)
		for _, name := range ruledUsers {
			if before[name] != saved[name] {
				g.open[name] = true
			}
		}
	}
	g.rule.review()
}

func (g *userGroup) rewrite() {
	g.send(g.asked(), "proxy", "CONFIG", "REWRITE")
	g.catchUp()
	for _, m := range g.all {
		if m.missedRewrite = !m.runs(); m.runs() {
			g.noteRewrite(m)
		}
	}
}

func (g *userGroup) noteRewrite(m *userMachine) {
	if g.aclFile || len(m.read) > 0 && m.generated == nil {
		return
	}
	saved := g.rule.saved(m.userFiles)
	if m.missedRewrite { // it saves the users of that time, or after a full resync those of now
		saved = g.onDisk(m.dir + "/data/node/node.toml")
		for name := range saved {
			if name != "default" && g.rule.inForce()[name] == "" {
				g.rule.held[name] = &heldUser{}
			}
		}
	}
	m.generated = saved
	g.rule.list(m.userFiles, saved)
	g.rule.review()
}
