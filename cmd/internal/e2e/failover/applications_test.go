package failover

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/appload"
	"holdfast/cmd/internal/e2e/harness"
)

// Workers, watchers and subscribers whose links are bundled notice neither a reload nor the end of the bundle or the
// master.
func TestBusyDedicatedLinks(t *testing.T) {
	testkit.Long(t)
	c := harness.StartCluster(t, "--hold-timeout 60s")
	var runs []*appload.Run
	for _, l := range appload.All {
		if l.Name == "queue" || l.Name == "watch" || l.Name == "fanout" {
			runs = append(runs, l.Connect(t.Context(), appload.Options{Addrs: []string{c.Proxy()}}))
			runs[len(runs)-1].Start()
		}
	}
	awaitBundle := func(use func(id string) bool) {
		harness.Await(t, time.Minute, "links are bundled", func() error {
			for line := range strings.Lines(harness.MustDo(t, c.Master().Addr, "CLIENT", "LIST")) {
				if strings.Contains(line, "cmd=holdfast|bundle") && use(strings.TrimPrefix(strings.Fields(line)[0], "id=")) {
					return nil
				}
			}
			return errors.New("the master has no bundle")
		})
	}
	kill := func(id string) bool {
		killed, _ := harness.Do(t, time.Minute, c.Master().Addr, "CLIENT", "KILL", "ID", id)
		return killed.Int == 1
	}
	for _, disturb := range []func(){
		func() { harness.ReplaceProxy(t, c.State().Proxies[0].PID, c.Opts.Dir+"/p1/log") },
		func() { awaitBundle(kill) },
		c.SwitchMaster,
		func() { m := c.Master(); c.Kill(m); c.AwaitRestart(m) },
	} {
		awaitBundle(func(string) bool { return true })
		for _, run := range runs {
			enough := run.Steps() + 3000 // for each link to join
			testkit.Within(t, time.Minute, "the load continues", func() error {
				if run.Steps() < enough {
					return fmt.Errorf("%d steps; error: %v", run.Steps(), run.Err())
				}
				return nil
			})
		}
		disturb()
		c.AwaitHealthy()
	}
	for _, run := range runs {
		if err := run.Stop(); err != nil {
			t.Error(err)
		}
	}
}

func TestDeletedValueLeavesAllSnapshots(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--rdbcompression no")
	const secret = "a secret that was deleted"
	worker := testkit.DialRaw(t, c.Proxy())
	worker.Do("RPUSH", "jobs", secret, secret, secret)
	worker.Do("LPOP", "jobs") // on a link that ends with its master
	c.SwitchMaster()
	worker.Do("LPOP", "jobs") // on one that stays quiet
	worker.Do("BLPOP", "jobs", "0")
	worker.Request("BLPOP", "jobs", "0") // on one that stays blocked
	awaitGoneFromSnapshots(t, c, secret)

	harness.MustDo(t, c.Proxy(), "SET", "k", secret)
	worker.Conn.Close()
	harness.MustDo(t, c.Proxy(), "GETDEL", "k") // at a proxy that exits
	if err := harness.Signal(c.State().Proxies[0].PID, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	awaitGoneFromSnapshots(t, c, secret)
}

func awaitGoneFromSnapshots(t *testing.T, c *harness.Cluster, secret string) {
	t.Helper()
	for _, node := range c.State().Nodes {
		harness.Await(t, time.Minute, "the value is gone from "+node.Addr, func() error {
			if v, err := harness.Do(t, time.Minute, node.Addr, "SAVE"); v.Text != "OK" { // a former master disconnects its clients
				return fmt.Errorf("SAVE: %q, %v", v.Text, err)
			}
			snapshot, err := os.ReadFile(filepath.Join(node.Dir, "dump.rdb"))
			if strings.Contains(string(snapshot), secret) {
				return errors.New("the snapshot has it")
			}
			return err
		})
	}
}
