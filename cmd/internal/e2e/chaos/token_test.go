package chaos

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/view"
)

// Through a proxy that has only a token, the loss of any machine gives writers, a blocked client and a subscriber
// no error.
func TestJoinedProxySurvivesEachMachine(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	inNetwork(t, func(t *testing.T, hub string) {
		all, app := newServers(t, hub), newServer(t, hub, spareHost)
		all.useTLS()
		all.each((*server).start)
		all.awaitWhole()
		create := all[0].command("token", "create", "app")
		create.Stdout = nil
		token, err := create.Output()
		app.must(err)
		app.process, err = child.Start(app.command("proxy", "--join", string(token), "--bind", app.ip, "--protected-mode", "no", "--hold-timeout", "2m"))
		app.must(err)
		app.await(":6380", "SET", "abc", "hahahahah")

		endpoint, login := app.ip+":6380", []string{"AUTH", servePassword}
		subscriber := testkit.DialRaw(t, endpoint)
		subscriber.Pipeline([][]string{login, {"SUBSCRIBE", "news"}})
		for left := []string{"master", "leader", "replica"}; len(left) > 0; {
			roles := all.roles()
			i := slices.IndexFunc(roles, func(r string) bool { return strings.Contains(r, left[0]) })
			left = slices.DeleteFunc(left, func(role string) bool { return strings.Contains(roles[i], role) })

			worker := harness.Pipelined(t, endpoint, login, []string{"BLPOP", "jobs", "0"})
			v, err := load.StartVerified(t.Context(), load.VerifiedOptions{Login: load.Login{Password: servePassword},
				Addrs: []string{endpoint}, Clients: 3, Reads: 0.3, Interval: 10 * time.Millisecond, Prefix: fmt.Sprint("load", len(left))})
			app.must(err)
			awaitClients := func() {
				goal := v.Written() + 30
				harness.Await(t, 30*time.Second, "the clients write and wait", func() error {
					if info := app.await(":6380", "INFO", "clients"); v.Written() < goal || !strings.Contains(info, "blocked_clients:1") {
						return fmt.Errorf("%d of %d writes, and %s", v.Written(), goal, info)
					}
					return nil
				})
			}
			awaitClients()
			cable := fmt.Sprint("cable", i+1)
			harness.MustRun(t, "ip", "link", "set", cable, "down")
			all[i].destroy()
			sender := harness.Pipelined(t, endpoint, login, []string{"PUBLISH", "news", roles[i]})
			awaitClients()
			harness.WantNext(t, "the publisher", sender, "OK", "")
			if got := subscriber.Reply(); !strings.Contains(got, roles[i]) {
				t.Errorf("the subscriber got %q", got)
			}
			app.await(":6380", "RPUSH", "jobs", roles[i])
			harness.WantNext(t, "the worker", worker, "OK", "jobs "+roles[i])

			harness.MustRun(t, "ip", "link", "set", cable, "up")
			all[i].start()
			all.awaitWhole()
			result, audit := v.Stop(), all.audit(v)
			if t.Logf("%s: pause %v, errors %v; %v", roles[i], result.WritePause.Round(time.Millisecond), result.Errors, audit); len(result.Errors) > 0 || !audit.Clean() {
				t.FailNow()
			}
		}
	})
}

// roles returns "master" or "replica" for each machine, followed by "leader" for one of them.
func (all servers) roles() []string {
	roles := slices.Repeat([]string{"replica"}, len(all))
	roles[slices.Index(all, all.master())] = "master"
	harness.Await(all[0].t, 30*time.Second, "a sentinel leads", func() error {
		sentinel := view.AskSentinel(all[0].ctx(), all[0].ip+":26379")
		i := slices.Index(all.addrs(""), sentinel.Leader)
		if i < 0 {
			return fmt.Errorf("the leader is %q (%v)", sentinel.Leader, sentinel.Err)
		}
		roles[i] += " and leader"
		return nil
	})
	return roles
}
