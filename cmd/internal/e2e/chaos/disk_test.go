package chaos

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/up"
)

// The sentinels continue without a member whose disk is full, even the leader. It rejoins when
// space is available.
func TestASentinelsDiskIsFull(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c, disks := harness.DiskCluster(t, harness.Fast, "s1", "s2", "s3")
	for _, leading := range []bool{true, false} {
		s := harness.NewScenario(c, load.VerifiedOptions{})
		at := 0
		for i, p := range s.State().Sentinels {
			if (p == s.Leader()) == leading {
				at = i
			}
		}
		disks[at].Fill()
		if info := harness.MustDo(t, s.State().Sentinels[at].Addr, "INFO"); !strings.Contains(info, "raft-disk-full") {
			t.Errorf("the sentinel does not report its full disk before a write fails:\n%s", info)
		}
		e := s.Epoch()
		s.Kill(s.Master())
		s.AwaitEpochPast(e)
		s.AwaitWrites(50)
		disks[at].Free()
		s.SwitchOver()
		s.OnlyErrors(s.Verify(), nil)
	}
}

// A replica with a full disk cannot persist a promise. If that blocks a failover, the group
// reports it and continues when space is available.
func TestAReplicasDiskIsFull(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c, disks := harness.DiskCluster(t, "--down-after-milliseconds 1000 --restart-after 0 --hold-timeout 60s", "n1", "n2", "n3")
	s := harness.NewScenario(c, load.VerifiedOptions{})
	s.AwaitHolders(2)
	e, replica := s.Epoch(), s.Replicas()[0]
	disks[slices.Index(s.State().Nodes, replica)].Fill()
	s.Kill(s.Master())
	harness.Await(t, 20*time.Second, "the group says what it waits for", func() error {
		topo, err := s.Topology()
		if err == nil && (!strings.Contains(topo.Reason, replica.Addr) || !strings.Contains(topo.Reason, "no space left on device")) {
			err = fmt.Errorf("it says %q", topo.Reason)
		}
		return err
	})
	for _, d := range disks {
		d.Free()
	}
	s.AwaitEpochPast(e)
	s.AwaitWrites(50)
	res := s.Load.Stop()
	audit, err := s.Load.Audit(t.Context())
	if err != nil || !audit.Clean() {
		t.Errorf("%v, %v", audit, err)
	}
	s.OnlyErrors(res, nil)
}

// A master with a full disk hands over to a node with a working disk, and replicates from it once
// space is available. If all disks are full, no failover happens and reads continue.
func TestAMastersDiskIsFull(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c, disks := harness.DiskCluster(t, harness.Fast+"--appendonly yes", "n1", "n2", "n3")
	s := harness.NewScenario(c, load.VerifiedOptions{})
	s.AwaitHolders(2)
	e, master := s.Epoch(), s.Master()
	disks[slices.Index(s.State().Nodes, master)].Fill()
	e = s.AwaitEpochPast(e)
	s.AwaitWrites(50)
	for _, d := range disks {
		d.Free()
	}
	s.OnlyErrors(s.Verify(), []string{"MISCONF"})

	harness.MustDo(t, c.Proxy(), "SET", "before", "1")
	for _, d := range disks {
		d.Fill()
	}
	harness.Await(t, 20*time.Second, "the group says that the master stays", func() error {
		_, _ = harness.Do(t, time.Second, c.Proxy(), "SET", "more", strings.Repeat("x", 10_000))
		topo, err := c.Topology()
		if err == nil && !strings.Contains(topo.Reason, "no space left on device), and no other node can take over") {
			err = fmt.Errorf("it says %q", topo.Reason)
		}
		return err
	})
	harness.AwaitValue(t, c.Proxy(), "before", "1")
	if now := c.Epoch(); now != e {
		t.Errorf("with all disks full the master changed, in epoch %d", now)
	}
	for _, d := range disks {
		d.Free()
	}
	harness.AwaitDo(t, 20*time.Second, c.Proxy(), "SET", "after", "1")
}

// A master's disk fails while its replicas are down. They reconnect and catch up, and one of them
// is promoted.
func TestReplicasReturnToAMasterWhoseDiskIsFull(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c, disks := harness.DiskCluster(t, harness.Fast+"--restart-after 3s --appendonly yes", "n1", "n2", "n3")
	s := harness.NewScenario(c, load.VerifiedOptions{})
	s.AwaitHolders(2)
	e, master := s.Epoch(), s.Master()
	for _, p := range s.Replicas() {
		s.Kill(p)
	}
	disks[slices.Index(s.State().Nodes, master)].Fill()
	harness.Await(t, 20*time.Second, "the master says that its disk fails", func() error {
		_, err := harness.Do(t, time.Second, master.Addr, "PING")
		if err == nil || !strings.HasPrefix(err.Error(), "MISCONF") {
			return fmt.Errorf("it says %v", err)
		}
		return nil
	})
	s.AwaitEpochPast(e)
	s.AwaitWrites(50)
	for _, d := range disks {
		d.Free()
	}
	s.OnlyErrors(s.Verify(), []string{"MISCONF", "NOACKS"}) // the last writes reached neither a replica nor the file
}

// A proxy that starts before the rest of the group serves as soon as the group is ready. Clients
// that connect earlier wait.
func TestAProxyIsStartedFirst(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	ports := harness.ClusterPorts(t)
	opts, err := up.Parse(strings.Fields("--dir " + t.TempDir() + " " + ports))
	if err != nil {
		t.Fatal(err)
	}
	port := freeport.Port(t)
	var sentinels []string
	for i := range 3 {
		sentinels = append(sentinels, harness.Local(opts.SentinelPort+i))
	}
	cmd := exec.Command(harness.Program(), "proxy", "--port", fmt.Sprint(port), "--admin", "", "--hold-timeout", "60s", "--group", up.Group, "--sentinels", strings.Join(sentinels, " "))
	harness.Spawn(t, cmd)
	harness.AwaitDo(t, 10*time.Second, harness.Local(port), "PING")
	answered := make(chan error, 1)
	go func() {
		_, err := harness.Do(t, 60*time.Second, harness.Local(port), "SET", "early", "1")
		answered <- err
	}()
	select {
	case err := <-answered:
		t.Fatalf("a write that nobody can take was answered: %v", err)
	case <-time.After(300 * time.Millisecond):
	}
	c := harness.StartClusterIn(t, opts.Dir, ports, harness.Fast)
	select {
	case err = <-answered:
	case <-time.After(time.Minute):
		err = errors.New("no answer")
	}
	if err != nil {
		t.Errorf("the early write: %v", err)
	}
	harness.AwaitValue(t, c.Proxy(), "early", "1")
}
