package operations

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// step performs actions on one user, and checks the group at each comma and at the end. Actions on files and
// processes apply to the given machines in turn.
func (g *userGroup) step(what, name string, at ...*userMachine) {
	var hosts []string
	for _, m := range at {
		hosts = append(hosts, m.host)
	}
	for part := range strings.SplitSeq(what, ", ") {
		g.steps++
		g.t.Logf("%s: %s at %v; the master is %s", part, name, hosts, g.master().host)
		for action := range strings.FieldsSeq(part) {
			if !g.actOnFiles(action, name, at) && !g.actOnMachines(action, at) {
				g.actAtEndpoint(action, name)
			}
		}
		g.check()
	}
	for _, name := range ruledUsers {
		if g.open[name] && g.down() == nil {
			g.settle(name)
		}
	}
}

func (g *userGroup) actOnFiles(action, name string, at []*userMachine) (known bool) {
	switch action {
	case "edit":
		password := g.newPassword(name)
		for _, m := range at {
			g.edit(name, joinPasswords(password, rightsOf(m.file[name])), m)
		}
	case "off", "read-only", "confined":
		g.toggle(name, "~"+action, at)
	case "copy": // the remedy for a refused ACL LOAD
		for _, name := range ruledUsers {
			g.edit(name, at[0].file[name], g.all...)
		}
	case "save", "load":
		g.saveOrLoad(action, at[0])
	case "load-at-node":
		for _, m := range at {
			g.loadAtNode(m)
			g.check()
		}
	case "delete":
		g.edit(name, "", at...)
	case "empty":
		for _, name := range ruledUsers {
			g.edit(name, "", at...)
		}
	case "agree": // the remedy for all notices about files
		g.edit(name, g.rule.inForce()[name], g.all...)
		g.actOnFiles("reload", name, g.all)
	case "spoil":
		g.spoil(at[0])
	case "reload":
		for _, m := range at {
			g.reload(m)
		}
	default:
		return false
	}
	return true
}

func (g *userGroup) actOnMachines(action string, at []*userMachine) (known bool) {
	switch action {
	case "up":
		if m := g.down(); m != nil {
			g.begin(m)
			g.check()
		}
	case "down", "lose":
		g.actOnMachines("up", nil)
		g.takeDown(at[0], action == "lose")
	case "restart", "kill", "upgrade":
		g.actOnMachines("up", nil)
		for _, m := range at {
			if g.stop(m, action == "kill"); action == "upgrade" {
				m.program = ""
			}
			g.begin(m)
		}
	case "restart-all", "kill-all":
		g.stopAll(action == "kill-all")
		g.begin(g.all...)
	case "failover":
		g.failOver()
	default:
		return false
	}
	return true
}

func (g *userGroup) actAtEndpoint(action, name string) {
	switch action {
	case "setuser":
		g.setUser(name, g.newPassword(name))
	case "addpass":
		if g.open[name] {
			g.settle(name)
		}
		password := g.newPassword(name)
		g.change(name, joinPasswords(passwordsOf(g.rule.inForce()[name]), password), "ACL SETUSER "+name+" "+userRules(name, password))
	case "deluser":
		g.change(name, "", "ACL DELUSER "+name)
	case "requirepass":
		password := g.newPassword("default")
		g.change("default", password, "CONFIG SET requirepass "+password)
	case "newpass":
		password := g.newPassword("default")
		g.change("default", password, "ACL SETUSER default resetpass >"+password)
	case "resetpass":
		g.change("default", noPassword, "ACL SETUSER default resetpass")
	case "reset":
		g.handBack(name)
	case "switch": // twice, it makes the user what it was
		if g.open[name] {
			g.settle(name)
		}
		if user := g.rule.inForce()[name]; user != "" {
			off := !hasPassword(user, isOff)
			g.change(name, withWord(user, isOff, off), "ACL SETUSER "+name+map[bool]string{true: " off", false: " on"}[off])
		}
	case "rewrite":
		g.rewrite()
	case "backup":
		g.backUp()
	default:
		road, ok := strings.CutPrefix(action, "restore-")
		if !ok {
			g.t.Fatalf("unknown action %q", action)
		}
		g.restore(strings.CutSuffix(road, "+users"))
	}
}

// The steps to draw from. Those of basicUserSteps are also drawn during an upgrade.
var (
	basicUserSteps = []string{"edit reload", "edit reload", "delete reload", "edit restart", "delete restart", "setuser", "deluser", "failover"}
	otherUserSteps = []string{"edit", "delete", "reload", "agree", "edit reload, delete reload", "spoil reload", "addpass", "deluser, delete reload, edit reload", "reset", "reset",
		"edit kill", "delete kill-all", "edit restart-all", "down, delete reload", "lose, edit reload", "up", "newpass", "requirepass rewrite, resetpass", "rewrite",
		"setuser backup, deluser", "backup, edit reload", "restore-url", "restore-url+users", "restore-directory", "restore-directory+users",
		"restore-snapshot", "restore-snapshot+users", "up restore-large", "up restore-large+users",
		"off reload", "read-only reload, failover", "confined restart", "reset, off reload, failover, edit reload", "down, read-only reload, up, failover", "lose, off reload, edit up",
		"confined kill-all", "read-only", "switch", "agree, switch, switch, edit reload", "switch, confined edit reload"}
	aclFileSteps = []string{"save", "setuser save", "load", "edit load", "delete load", "down, setuser save, up", "down, delete load, up",
		"off load, copy load", "edit load, copy load", "read-only reload, load", "off load-at-node", "edit load-at-node", "delete load-at-node", "switch save, read-only reload"}
	userLineSteps = []string{"save load", "empty reload, setuser rewrite"}
)

// userDraw draws steps, and the users and machines for them.
type userDraw struct {
	*rand.Rand
	group *userGroup
	name  string
}

// walk takes n steps, and repeats none before it has taken all.
func (d *userDraw) walk(n int, steps []string) {
	var order []int
	for i := range n {
		if i%len(steps) == 0 {
			order = d.Perm(len(steps))
		}
		if d.IntN(4) == 0 { // precedence shows only when several steps meet at one user
			d.name = drawnUsers[d.IntN(len(drawnUsers))]
		}
		d.group.step(steps[order[i%len(steps)]], d.name, d.machines()[:min(3, 1+d.IntN(4))]...)
	}
}

func (d *userDraw) machines() []*userMachine {
	all := slices.Clone(d.group.all)
	d.Shuffle(len(all), func(a, b int) { all[a], all[b] = all[b], all[a] })
	return all
}

// walkAll draws from all steps, after making a backup in which every restore finds an outdated user.
func (d *userDraw) walkAll(n int) {
	d.group.step("setuser backup deluser", "carla")
	if d.group.aclFile {
		d.walk(n, slices.Concat(basicUserSteps, otherUserSteps, aclFileSteps))
	} else {
		d.walk(n, slices.Concat(basicUserSteps, otherUserSteps, userLineSteps))
	}
}

// The seed decides which of the two groups has ACL files, and which has user lines.
func TestUsersFollowTheRule(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	t.Run("new", func(t *testing.T) {
		harness.Parallel(t)
		d := userDraw{rand.New(rand.NewPCG(*settingsSeed, 1)), startUserGroup(t, "", *settingsSeed%2 == 1), "bruno"}
		d.group.step("edit reload delete restart", "alice", d.machines()...)
		order := d.machines()
		d.group.step("read-only confined reload", "bruno", order[:2]...)
		d.group.step("edit reload", "bruno", order[2]) // in the line that has missed the edit
		d.walkAll(*settingsSteps)
	})
	t.Run("upgraded", func(t *testing.T) {
		harness.Parallel(t)
		d := userDraw{rand.New(rand.NewPCG(*settingsSeed, 2)), startUserGroup(t, harness.PreviousRelease(t), *settingsSeed%2 == 0), "bruno"}
		d.group.step("edit reload", "alice", d.machines()...)
		d.walk(*settingsSteps/7, basicUserSteps)
		for _, m := range d.machines() {
			d.walk(*settingsSteps/14, basicUserSteps)
			d.group.step("upgrade", d.name, m)
		}
		d.walkAll(*settingsSteps / 2)
	})
}

// An edit of rights at one machine stays in force through an upgrade, and on the way back.
func TestUpgradeKeepsEditedRights(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	released := harness.PreviousRelease(t)
	g := startUserGroup(t, released, true)
	master := g.leader()
	g.toggle("alice", isOff, []*userMachine{master})
	g.toggle("bruno", isReadOnly, []*userMachine{master})
	g.reload(master)
	g.step("upgrade", "alice", g.all...)
	if g.leader() == master {
		g.failOver()
	}
	g.loadAsLimitedUser(master)
	master.program = released
	g.step("restart", "alice", master)
}
