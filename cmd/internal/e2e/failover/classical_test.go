package failover

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
)

// The usual Redis Sentinel deployment: a master, two replicas and three sentinels, with files in
// Redis syntax and no proxy. When the master is killed, the sentinels log the same events as
// Redis, a replica is promoted, the files are rewritten, and the old master returns as a replica.
func TestClassicalArrangement(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	lab := classicalLab(t)
	old := lab[0]
	harness.AwaitDo(t, 30*time.Second, harness.Local(old.node.Port), "SET", "abc", "hahahahah")
	for _, m := range lab {
		m.has(t, "abc", "hahahahah")
	}
	lab.knowReplicas(t, 2)
	harness.Await(t, 20*time.Second, "the sentinels have made it the first master", func() error {
		info := harness.MustDo(t, harness.Local(old.node.Port), "INFO", "replication")
		if !strings.Contains(info, "holdfast_serving:1\r\n") || strings.Contains(info, "holdfast_data_epoch:0") {
			return errors.New(info)
		}
		return nil
	})
	harness.Await(t, 20*time.Second, "both replicas are holders", func() error { // otherwise a new leader would wait for the old master
		return harness.CheckText(harness.MustDo(t, harness.Local(old.sentinel.Port), "INFO", "sentinel"), ",holders=2,write_acks=1,")
	})

	old.node.Kill()
	now := lab.successor(t, old)
	for _, m := range lab {
		m.sentinel.AwaitLog(t, "+sdown master mymaster "+old.words(), "+odown master mymaster "+old.words()+" #quorum ",
			"+failover-end master mymaster "+old.words(), "+switch-master mymaster "+old.words()+" "+now.words(),
			fmt.Sprintf("+slave slave 127.0.0.1:%d %s @ mymaster %s", old.node.Port, old.words(), now.words()))
		m.sentinel.AwaitConfigLine(t, "sentinel monitor mymaster "+now.words()+" 2")
		if m != now && m != old {
			m.node.AwaitConfigLine(t, "replicaof "+now.words())
		}
	}
	harness.Await(t, 10*time.Second, "the new master's file follows no one", func() error {
		if harness.CheckContains(now.node.File, "slaveof ") == nil || harness.CheckContains(now.node.File, "replicaof ") == nil {
			return errors.New("it does")
		}
		return nil
	})
	harness.Await(t, 20*time.Second, "the new master serves", func() error { // the sentinels name it earlier
		return harness.CheckText(harness.MustDo(t, harness.Local(now.node.Port), "INFO", "replication"), "holdfast_serving:1\r\n")
	})
	harness.MustDo(t, harness.Local(now.node.Port), "SET", "def", "second")

	old.node.Start(t)
	old.has(t, "def", "second")
	old.node.AwaitConfigLine(t, "replicaof "+now.words())
	harness.Await(t, 20*time.Second, "the new master has both replicas", func() error {
		info := harness.MustDo(t, harness.Local(now.node.Port), "INFO", "replication")
		return harness.CheckText(info, "role:master\r\nconnected_slaves:2")
	})
}

// machine runs one node and one sentinel.
type machine struct{ node, sentinel *harness.Service }

type machines []*machine

// classicalLab configures and starts three machines.
func classicalLab(t *testing.T) machines {
	t.Helper()
	dir := t.TempDir()
	opts, err := up.Parse(strings.Fields(harness.ClusterPorts(t)))
	if err != nil {
		t.Fatal(err)
	}
	var members []string
	for i := range 3 {
		members = append(members, fmt.Sprintf("s%d=%s", i+1, harness.Local(opts.RaftPort+i)))
	}
	lab := make(machines, 3)
	for i := range lab {
		follows := fmt.Sprintf("slaveof 127.0.0.1 %d", opts.NodePort)
		if i == 0 {
			follows = "# the master"
		}
		lab[i] = &machine{
			node: harness.NewService(t, "node", dir, opts.NodePort+i, follows),
			sentinel: harness.NewService(t, "sentinel", dir, opts.SentinelPort+i,
				fmt.Sprintf("sentinel monitor mymaster 127.0.0.1 %d 2", opts.NodePort),
				"sentinel down-after-milliseconds mymaster 1000",
				"sentinel failover-timeout mymaster 10000",
				fmt.Sprintf("sentinel raft-id s%d", i+1),
				"sentinel raft-members "+strings.Join(members, " ")),
		}
	}
	for _, m := range lab {
		m.node.Start(t)
		m.sentinel.Start(t)
	}
	return lab
}

// has waits for a key at the machine's node.
func (m *machine) has(t *testing.T, key, value string) {
	harness.AwaitKey(t, harness.Local(m.node.Port), key, value)
}

// words is the machine's node as Sentinel's events name it.
func (m *machine) words() string { return fmt.Sprintf("127.0.0.1 %d", m.node.Port) }

// knowReplicas waits until every sentinel has found the replicas by itself.
func (lab machines) knowReplicas(t *testing.T, n int) {
	t.Helper()
	for _, m := range lab {
		harness.Await(t, 20*time.Second, m.sentinel.Name+" knows the replicas", func() error {
			v, err := harness.Do(t, 5*time.Second, harness.Local(m.sentinel.Port), "SENTINEL", "REPLICAS", "mymaster")
			if err == nil && len(v.Elems) != n {
				err = fmt.Errorf("it lists %d", len(v.Elems))
			}
			return err
		})
	}
}

// successor waits until all sentinels name the same other master.
func (lab machines) successor(t *testing.T, old *machine) (now *machine) {
	t.Helper()
	harness.Await(t, 20*time.Second, "the sentinels name a new master", func() error {
		named := map[*machine]int{}
		for _, m := range lab {
			v, err := harness.Do(t, 5*time.Second, harness.Local(m.sentinel.Port), "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
			if err != nil {
				return err
			}
			for _, other := range lab {
				if other != old && len(v.Elems) == 2 && v.Elems[0].Text+" "+v.Elems[1].Text == other.words() {
					named[other]++
					now = other
				}
			}
		}
		if named[now] != len(lab) {
			return fmt.Errorf("%d of %d do", named[now], len(lab))
		}
		return nil
	})
	return now
}
