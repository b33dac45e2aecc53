package standby

import (
	"os"
	"regexp"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/cmd/internal/e2e/harness"
)

// The promoted site was flushed, so the old one has the last copy. The refusal names two ways on.
func TestRemediesForAnEmptiedSuccessor(t *testing.T) {
	betweenSites(t, func(t *testing.T, old, successor *site, _ *wan) {
		serveSites(old, successor, 1)
		old.fill("key:", 100)
		data := old.digest()
		successor.follow(old)
		loseSite := func() {
			old.rewriteFiles()
			old.each((*machine).kill)
			successor.run("promote", "--force")
			successor.do("FLUSHALL")
			old.each((*machine).start)
			old.awaitState("fenced")
			old.refuses("add --force", "follow", successor.hosts(1), "--replace")
			old.awaitData(data)
		}

		loseSite()
		successor.run("follow", "--stop")
		old.run("promote", "--force")
		successor.fill("new:", 5)
		successor.follow(old, "--replace")
		successor.awaitData(data)
		if saved := successor.savedKeys(); saved["new"] != 5 {
			t.Errorf("the promoted group has saved %v, want its 5 new keys", saved)
		}

		loseSite()
		dir := regexp.MustCompile(`/\S+/unused-data-\S+`).FindString(old.follow(successor, "--replace", "--force"))
		old.awaitData(successor.digest())
		successor.run("cli", "--restore", dir+"/dump.rdb")
		old.awaitData(data)
		old.run("promote")
	})
}

// No command checks the source here, as if it had changed after the check.
func TestMasterKeepsItsDataUntilACopyCanReplaceIt(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	server, g := redistest.Start(t, "--repl-diskless-sync-delay", "0"), newBareGroup(t, 1).start()
	follow := protocol.SiteRequest{Action: protocol.SiteFollow, Peer: protocol.SitePeer{Addrs: []string{server.Addr}}, Replace: true}
	g.awaitReply("OK", "SET", "k", "own")
	for _, c := range []struct {
		snapshotDelay string
		state         protocol.SiteState
	}{{"0", protocol.SiteStuck}, {"600", protocol.SiteCopying}} {
		harness.MustDo(t, server.Addr, "CONFIG", "SET", "repl-diskless-sync-delay", c.snapshotDelay)
		for _, remedy := range []protocol.SiteAction{protocol.SiteForce, protocol.SiteLeave} {
			g.send(follow)
			g.await(c.state.String(), func(r protocol.SiteReport) bool { return r.State == c.state })
			g.act(remedy)
			g.awaitReply("own", "GETSET", "k", "own")
		}
	}
	g.send(follow)
	follow.Replace, follow.AllowEmpty = false, true // as the repeated command sends it
	g.send(follow)
	harness.MustDo(t, server.Addr, "CONFIG", "SET", "repl-diskless-sync-delay", "0")
	r := g.awaitReady(protocol.SiteFollowing)
	g.awaitReply("0", "DBSIZE")
	if _, err := os.Stat(regexp.MustCompile(`/\S+`).FindString(r.Kept)); err != nil || r.Intact || r.AllowEmpty || r.Replacing {
		t.Errorf("after the copy the state is %+v, and the saved data: %v", r.Site, err)
	}
}
