package backend_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// filedGroup is three nodes whose files define users. The first begins as the master.
type filedGroup struct {
	t     *testing.T
	file  string
	nodes []*savingNode
	down  map[*savingNode]bool
	epoch int
	saved map[*savingNode]map[string][]byte // the files at the last step "snapshot"
	lead  *savingNode
}

func newFiledGroup(t *testing.T, file string) *filedGroup {
	g := &filedGroup{t: t, file: file, down: map[*savingNode]bool{}, saved: map[*savingNode]map[string][]byte{}}
	for range 3 {
		g.add("a:1")
	}
	g.promote(g.nodes[0])
	return g
}

func (g *filedGroup) add(users ...string) {
	n := &savingNode{t: g.t, home: g.t.TempDir(), flags: []string{"--managed", "yes", "--appendonly", "yes"}}
	n.edit("redis.conf", "aclfile users.acl\n")
	g.write(n, users)
	g.nodes = append(g.nodes, n)
	g.start(n)
}

// write replaces a node's users, each of which is given as name:password, and further rules after commas.
func (g *filedGroup) write(n *savingNode, users []string) {
	var text strings.Builder
	for _, u := range users {
		text.WriteString("user " + strings.ReplaceAll(strings.Replace(u, ":", " on +@all >", 1), ",", " ") + "\n")
	}
	n.edit(g.file, text.String())
}

func (g *filedGroup) running() []*savingNode {
	return slices.DeleteFunc(slices.Clone(g.nodes), func(n *savingNode) bool { return g.down[n] })
}

func (g *filedGroup) start(n *savingNode) {
	n.start()
	g.follow(n)
}

func (g *filedGroup) follow(n *savingNode) {
	if delete(g.down, n); g.lead != nil && g.lead != n {
		n.group("", fmt.Sprintf("FOLLOW g %d 127.0.0.1 %d", g.epoch, g.lead.port))
		n.awaitCopyOf(g.lead.process)
		g.announce()
	}
}

func (g *filedGroup) promote(n *savingNode) {
	var others []*process
	for _, other := range g.running() {
		if other != n {
			others = append(others, other.process)
		}
	}
	g.epoch, g.lead = g.epoch+1, n
	takesOver(g.t, n.process, g.epoch, others...)
	for _, other := range others {
		other.awaitCopyOf(n.process)
	}
	g.announce()
}

// announce tells the nodes who the members are, and waits until the master has their listings.
func (g *filedGroup) announce() {
	line := "NODES g"
	for _, n := range g.nodes {
		line += " " + n.addr()
	}
	for _, n := range slices.Backward(g.running()) {
		n.group("", line)
	}
	testkit.Eventually(g.t, "all have reported", func() bool { return !g.lead.node.LacksListings() })
}

// expect waits until exactly these logins work at every node, and the master has exactly these kinds of notices.
func (g *filedGroup) expect(want string) {
	for _, n := range g.running() {
		var last string
		testkit.Eventually(g.t, n.addr()+" has "+want, func() bool {
			var got []string
			conn := n.dial(n.port)
			defer conn.Close()
			for _, login := range []string{"a:1", "a:2", "b:1"} {
				if _, err := conn.Do(g.t.Context(), "AUTH", login[:1], login[2:]); err == nil {
					got = append(got, login)
				} else if !strings.HasPrefix(err.Error(), "WRONGPASS") { // the deletion of a user closes its connections
					got = append(got, err.Error())
				}
			}
			text := strings.Join(append(got, g.lead.node.UserNotices()...), " ")
			if text != last {
				g.t.Log(n.addr(), "has", text)
			}
			last = text
			return text == want
		})
	}
}

// tell performs steps that semicolons separate.
func (g *filedGroup) tell(story string) {
	for step := range strings.SplitSeq(story, ";") {
		g.do(step)
	}
}

// do performs a step: "= …" is an expectation, digits select the nodes for an action, and all else is a command.
func (g *filedGroup) do(step string) {
	g.t.Log(step)
	words := strings.Fields(step)
	switch first := words[0][0]; {
	case first == '=':
		g.expect(strings.Join(words[1:], " "))
	case first == '+':
		g.add(words[1:]...)
	case first > '9':
		g.lead.must(step)
		for _, n := range g.running() {
			if n != g.lead {
				n.awaitCopyOf(g.lead.process)
			}
		}
	default:
		for _, digit := range words[0] {
			g.act(g.nodes[digit-'0'], words[1], words[2:])
		}
	}
}

func (g *filedGroup) act(n *savingNode, action string, users []string) {
	switch action {
	case "edit":
		g.write(n, users)
	case "reload":
		g.reload(n, users)
	case "applied", "ignored": // a reload, and its outcome
		g.act(n, "reload", users)
		if said := backend.Overridden(n.node); strings.Contains(said, "the group ignores") != (action == "ignored") || strings.Contains(said, "only at this node") {
			g.t.Fatalf("the reload says %q", said)
		}
	case "unconfirmed":
		g.act(n, "reload", users)
		if said := backend.Overridden(n.node); !strings.Contains(said, "only at this node") {
			g.t.Fatalf("the reload says %q", said)
		}
	case "start-alone":
		n.start()
	case "follow":
		g.follow(n)
	case "refuses":
		if _, err := ask(g.t, n.data, users...); err == nil || !strings.Contains(err.Error(), "the group ignores") {
			g.t.Fatalf("%v answers %v", users, err)
		}
	case "snapshot":
		g.saved[n] = n.files()
	case "roll-back":
		n.putFiles(g.saved[n])
	case "restore": // from a copy, which has another node ID
		n.home = g.t.TempDir()
		n.putFiles(g.saved[n])
	case "empty":
		n.home = g.t.TempDir()
		n.edit("redis.conf", "aclfile users.acl\n")
		g.write(n, users)
	case "lose-file":
		if os.Remove(filepath.Join(n.home, g.file)) != nil || backend.Reload(n.node) == nil {
			g.t.Fatal("the reload must fail without the file")
		}
	case "send":
		n.must(strings.Join(users, " "))
	case "stop":
		n.stop()
		g.down[n] = true
	case "start":
		g.start(n)
	case "lead":
		g.promote(n)
	case "remove":
		g.nodes = slices.DeleteFunc(g.nodes, func(other *savingNode) bool { return other == n })
		g.announce()
	case "log-in": // as a sentinel does
		conn := n.dial(n.node.ControlPortNumber())
		doAll(g.t, conn, []string{"AUTH", "a", "1"}, []string{"HOLDFAST", "HELLO", "1"}, strings.Fields("HOLDFAST PROBE g 1 1 1"))
		n.node.UserNotices()
		conn.Close()
	default:
		g.t.Fatal("unknown action ", action)
	}
}

// reload edits the file, and returns when the master has replicated the node's listing. The node itself waits only a
// second for that.
func (g *filedGroup) reload(n *savingNode, users []string) {
	connected := !g.down[n] && !g.down[g.lead]
	if connected { // a listing that is still on its way could arrive after the reload
		testkit.Eventually(g.t, "the master has the earlier listing", n.node.IsListed)
	}
	g.write(n, users)
	began := time.Now()
	if backend.Reload(n.node) != nil {
		g.t.Fatal("the reload has failed")
	}
	if !connected {
		return
	}
	if !n.node.IsListed() && time.Since(began) < time.Second {
		g.t.Error("the reload has not waited for the master")
	}
	testkit.Eventually(g.t, "the master has the listing", n.node.IsListed)
}

// At first, all files have the user a with the password 1. SAVE stands for ACL SAVE or CONFIG REWRITE.
func TestUsersFollowTheFiles(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, story := range map[string]string{
		"restarts":                "012 reload a:1 b:1; 012 stop; 012 edit a:2; 0 start; 0 lead; 12 start; = a:2",
		"a machine is down":       "2 stop; 01 reload a:2; 1 lead; = a:1 a:2 users-differ; 01 reload; = a:1 users-differ; 2 remove; =",
		"a missing file":          "2 lose-file; 01 reload; = a:1 users-differ; 2 reload; =; 1 reload a:2; = a:2 users-differ",
		"a command overrides":     "ACL SETUSER a resetpass >2; 012 reload a:1 b:1; = a:2 b:1 not-in-force; HOLDFAST CONFIG RESET user:a; = a:1 b:1",
		"a deletion lasts":        "2 stop; ACL DELUSER a; 01 reload; 2 start; 2 lead; = not-in-force; 2 reload; =; 012 reload a:2; 0 stop; 0 start; = a:2",
		"a save keeps origins":    "ACL SETUSER b on +@all >1; SAVE; = a:1 b:1; 012 reload; = b:1 user-kept; ACL SETUSER b; = b:1",
		"a late save":             "2 stop; SAVE; 01 reload; 2 edit; 2 start; =",
		"a save during a change":  "2 stop; 01 reload a:2; 2 edit a:2; SAVE; 2 start; = a:2",
		"an edit after a save":    "2 stop; SAVE; 2 edit; 2 start; 01 reload; =",
		"a replica's own user":    "1 send ACL SETUSER b on >1; 1 send SAVE; ACL DELUSER b; = a:1",
		"a save beside edits":     "12 reload a:2 b:1; SAVE; = a:1 a:2 b:1 users-differ users-differ; 0 reload a:2 b:1; = a:2 b:1",
		"a late deletion":         "2 stop; ACL SETUSER b on +@all >1; SAVE; ACL DELUSER b; SAVE; 2 start; = a:1",
		"a new machine":           "SAVE; 012 reload; =; + a:1; = not-in-force",
		"a component's login":     "0 log-in; 012 stop; 012 edit; 0 start; 0 lead; 12 start; = a:1 user-kept; 1 lead; ACL DELUSER a; =",
		"a missed edit":           "2 stop; 1 reload a:1,off; = users-differ; 2 start; 2 lead; 2 reload a:2; 012 stop; 2 start; 2 lead; 01 start; = users-differ; 1 reload a:1; = a:1 a:2 users-differ",
		"an edit counts once":     "1 reload a:1,off; = users-differ; 0 reload a:1,off; 0 reload a:1; = a:1 users-differ; 1 stop; 1 start; 1 lead; = a:1 users-differ",
		"an edit without master":  "0 stop; 2 reload a:1,off; 1 lead; = users-differ; 0 start; = users-differ",
		"an edit and a late save": "2 stop; ACL SETUSER b on +@all >1; SAVE; 2 edit a:1,off; 2 start; = b:1 users-differ",
		"a late save of the user": "2 stop; ACL SETUSER a -keys; SAVE; 2 edit a:2; 2 start; 01 reload a:2; HOLDFAST CONFIG RESET user:a; = a:2",
		"the editor is replaced":  "2 reload a:1,off; = users-differ; 2 stop; 2 remove; + a:1; 2 lead; = not-in-force; HOLDFAST CONFIG RESET user:a; = a:1",
		"a stale nopass":          "012 reload a:1,nopass; = a:1 a:2; 1 reload a:1; = a:1 users-differ; 2 lead; = a:1 users-differ",
		"a command is undone":     "ACL SETUSER a off; ACL SETUSER a on; 012 reload a:2; = a:2; ACL SETUSER a off; SAVE; 012 reload a:2; = not-in-force",
		"an absent line differs":  "2 stop; 01 reload a:2; ACL SETUSER a resetpass >2; = a:2 not-in-force",
		"ACL LOAD":                "2 stop; 0 edit a:2; ACL LOAD; = a:2 users-differ; 0 reload a:3; = a:2 users-differ; 1 reload a:3; = users-differ; 2 start; 012 reload a:2; = a:2; 012 reload; =",
	} {
		for file, save := range map[string]string{"users.acl": "ACL SAVE", "redis.conf": "CONFIG REWRITE"} {
			if name == "ACL LOAD" && file != "users.acl" {
				continue
			}
			t.Run(name+", "+file, func(t *testing.T) {
				t.Parallel()
				newFiledGroup(t, file).tell(strings.ReplaceAll(story, "SAVE", save))
			})
		}
	}
}

// The master gets the node's listing first, and its new address from the sentinels before the next check.
func TestNoticeEndsWhenANodeHasMoved(t *testing.T) {
	t.Parallel()
	g := newFiledGroup(t, "users.acl")
	g.tell("2 stop")
	moved := g.nodes[2]
	moved.start()
	members := "NODES g " + g.nodes[0].addr() + " " + g.nodes[1].addr() + " " + moved.addr()
	moved.group("", members)
	moved.node.UserNotices()
	moved.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", g.lead.port))
	testkit.Eventually(t, "the old address is missed", func() bool { return strings.Contains(g.lead.must("INFO everything").Text, "users-unknown") })
	g.lead.group("", members)
	if notices := g.lead.node.UserNotices(); notices != nil {
		t.Errorf("the master still has %v", notices)
	}
}

// The master drops the node's listing before the sentinels tell the replica of the removal.
func TestRemovedNodeIsNotMissed(t *testing.T) {
	t.Parallel()
	g := newFiledGroup(t, "users.acl")
	g.tell("2 stop")
	testkit.Eventually(t, "the master has lost the node", func() bool { return g.lead.info("connected_slaves") == "1" })
	replica := g.nodes[1]
	g.lead.group("", "NODES g "+g.lead.addr()+" "+replica.addr())
	g.lead.node.UserNotices()
	replica.awaitCopyOf(g.lead.process)
	if notices := replica.node.UserNotices(); notices != nil {
		t.Errorf("the replica has %v", notices)
	}
}

func newFiledPair(t *testing.T) (source, standby *filedGroup) {
	source, standby = newFiledGroup(t, "users.acl"), newFiledGroup(t, "users.acl")
	peer := func(g *filedGroup) protocol.SitePeer {
		return protocol.SitePeer{Group: "g", Nodes: []string{g.lead.addr()}}
	}
	source.lead.putSite(protocol.Site{Pair: "p", Peer: peer(standby)})
	standby.lead.putSite(protocol.Site{Pair: "p", Peer: peer(source), State: protocol.SiteCopying})
	standby.lead.caughtUpWith(source.lead.process)
	return source, standby
}

func (g *filedGroup) becomePrimary() {
	g.lead.node.ChangeSite(func(s *protocol.Site) { s.Pending = s.Turn + 1 })
	g.lead.reportWhen("the standby has taken over", func(r protocol.SiteReport) bool { return r.State == protocol.SitePrimary })
}

func TestUsersOfASourcesFiles(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	source, standby := newFiledPair(t)
	for _, step := range [][2]string{
		{"012 reload a:1 b:1", "= a:1 b:1 user-kept"},
		{"012 reload a:1", "= a:1; 012 reload; = a:1 user-kept"},
		{"0 edit a:2; ACL LOAD", "= a:2 user-kept"},
		{"ACL SETUSER a off", "="},
		{"HOLDFAST CONFIG RESET user:a; 012 reload a:2 b:1", "= a:2 b:1 user-kept; 012 reload a:1"},
	} {
		source.tell(step[0])
		standby.lead.caughtUpWith(source.lead.process)
		standby.tell(step[1])
	}
	standby.becomePrimary()
	standby.tell("= a:1 b:1 user-kept; 012 reload; = b:1 user-kept; ACL DELUSER b; =; 012 reload b:1; = b:1")
}

// A source resends all its users after a failover or a restart. Only a change at the source may undo a standby's command.
func TestCommandAtAStandbyOutlastsAResend(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const (
		create, remove = "ACL SETUSER b on +@all >1", "ACL DELUSER b"
		with, without  = "= a:1 b:1", "= a:1"
	)
	for name, c := range map[string]struct{ before, atStandby, kept, atSource, then string }{
		"a new password":     {create, "ACL SETUSER b resetpass >2", without, "ACL SETUSER b -keys", with},
		"a deletion":         {create, remove, without, create, with},
		"both":               {create, "ACL SETUSER b off; " + remove, without, create, with},
		"a reused name":      {create + "; " + remove, create, with, create + "; " + remove, without},
		"a later deletion":   {create, "ACL SETUSER b -keys", with, remove, without},
		"its own failover":   {create, remove + "; 1 lead", without, create, with},
		"its own restart":    {create, remove + "; 1 stop; 1 start; 1 lead", without, create, with},
		"an equal command":   {create, "ACL SETUSER b off", without, "ACL SETUSER b off; " + create, with},
		"equal to its line":  {create, "012 reload a:1 b:2; ACL SETUSER b resetpass >2", without, "ACL SETUSER b -keys", with + " not-in-force"},
		"a line that is cut": {create, "012 reload a:1 b:2; ACL SETUSER b off; 012 reload a:1", without + " user-kept", create, with},
	} {
		for _, switched := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", switched ", switched), func(t *testing.T) {
				t.Parallel()
				source, standby := newFiledPair(t)
				source.tell(c.before)
				if standby.lead.caughtUpWith(source.lead.process); switched {
					standby.becomePrimary()
					source, standby = standby, source
					standby.lead.caughtUpWith(source.lead.process)
				}
				standby.tell(c.atStandby + "; " + c.kept)

				source.lead.node.ResendSetup()
				source.lead.node.AnnounceSetup()
				standby.lead.caughtUpWith(source.lead.process)
				standby.tell(c.kept)

				source.lead.node.ResendSetup() // the change must not get lost in the resend
				source.tell(c.atSource)
				standby.lead.caughtUpWith(source.lead.process)
				standby.tell(c.then)
			})
		}
	}
}

// When a user's last line goes, the source deletes the user, or keeps it if a command has changed it.
func TestCommandAtAStandbyAndTheSourcesFiles(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, c := range map[string]struct{ before, atStandby string }{
		"from all files": {"012 reload a:1 b:1", "ACL SETUSER b -keys"},
		"from ACL LOAD":  {"0 edit a:1 b:1; ACL LOAD", "ACL SETUSER b -keys"},
		"from a command": {"012 reload a:1 b:1; ACL SETUSER b -keys", "ACL SETUSER b off"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source, standby := newFiledPair(t)
			source.tell(c.before)
			testkit.Eventually(t, "the standby has the user", func() bool { return slices.Contains(standby.lead.must("ACL USERS").Strings(), "b") })
			standby.lead.caughtUpWith(source.lead.process)
			standby.tell(c.atStandby)
			source.tell("12 reload a:1")
			source.lead.node.ResendSetup()
			source.tell("0 reload a:1")
			testkit.Eventually(t, "the lines are gone", func() bool { return !slices.Contains(source.lead.node.UserNotices(), "users-differ") })
			standby.lead.caughtUpWith(source.lead.process)
			if _, err := standby.lead.dial(standby.lead.port).Do(t.Context(), "AUTH", "b", "1"); err == nil {
				t.Error("the user can log in at the standby")
			}
		})
	}
}

// After a switch, the former standby's commands reach the other site, and count as those of any primary.
func TestCommandAtAStandbyAfterASwitch(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	a, b := newFiledPair(t)
	b.tell("ACL SETUSER b on +@all >1")
	b.becomePrimary()
	a.tell("= a:1 b:1")
	a.lead.caughtUpWith(b.lead.process)
	a.becomePrimary()
	b.lead.caughtUpWith(a.lead.process)
	b.tell("ACL DELUSER b")
	a.lead.node.ResendSetup()
	a.lead.node.AnnounceSetup()
	b.lead.caughtUpWith(a.lead.process)
	b.tell("= a:1")
}

// A promoted standby keeps the users of the former primary's files, and so resends them to that site.
func TestDeletionAtAFormerPrimaryOutlastsTheLines(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	a, b := newFiledPair(t)
	a.tell("012 reload a:1 b:1; = a:1 b:1")
	b.tell("= a:1 b:1 user-kept")
	b.becomePrimary()
	b.tell("= a:1 b:1 user-kept")
	a.lead.caughtUpWith(b.lead.process)
	a.tell("ACL DELUSER b; 012 reload a:1; = a:1")
	b.lead.node.ResendSetup()
	b.lead.node.AnnounceSetup()
	a.lead.caughtUpWith(b.lead.process)
	a.tell("= a:1")
}

// reloadWith replaces the node's configuration file, and reloads it.
func (n *savingNode) reloadWith(text string) {
	n.edit("redis.conf", text)
	if err := backend.Reload(n.node); err != nil {
		n.t.Fatal(err)
	}
}

func TestReloadOfRequirepass(t *testing.T) {
	t.Parallel()
	n := newSavingNode(t, "--managed", "no")
	n.must("ACL SETUSER default -flushall")
	n.reloadWith("requirepass old\n")
	refused(t, n.data, "NOPERM User default has no permissions to run the 'flushall' command", "FLUSHALL")
	n.must("CONFIG SET requirepass new")
	n.reloadWith("requirepass new\n")
	n.must("HOLDFAST CONFIG RESET user:default")
	if got := lettingIn(t, n.process); got != `lets in with "new"` {
		t.Error(got)
	}
}

// A line for the default user would override a requirepass that is added later.
func TestRewriteOmitsAnUnchangedDefaultUser(t *testing.T) {
	t.Parallel()
	n := newSavingNode(t)
	n.leadAlone(1)
	n.mustAll("ACL SETUSER app", "CONFIG REWRITE")
	if text := n.content("redis.conf"); !strings.Contains(text, "user app") || strings.Contains(text, "user default") {
		t.Error(text)
	}
}

func TestPasswordFileTakesOverFromACommand(t *testing.T) {
	t.Parallel()
	n := newSavingNode(t)
	n.leadAlone(1)
	n.reloadWith("password old\n")
	n.mustAll("AUTH old", "CONFIG SET requirepass new")
	for _, step := range [][2]string{{"old", `"old" "new" [old-password]`}, {"new", `"new" []`}, {"other", `"other" []`}} {
		n.reloadWith("password " + step[0] + "\n")
		if got := fmt.Sprint(lettingIn(t, n.process), " ", n.node.UserNotices()); got != "lets in with "+step[1] {
			t.Errorf("with the password %s: %s", step[0], got)
		}
	}
}
