package operations

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

// alertStory starts real processes, which must raise no alert, and then causes one condition after another.
type alertStory struct {
	name  string
	start func(s *scene)
	steps []alertStep
}

// alertStep adds a condition to those of the earlier steps. The alerts in fires must then fire, those in also may, and
// no other. Both are lists of words, without the prefix "Holdfast".
type alertStep struct {
	name, fires, also string
	cause             func(s *scene)
}

var alertStories = []alertStory{
	{"proxies and sentinels", func(s *scene) { s.serve(3) }, []alertStep{
		{"a reload and a planned failover", "", "", func(s *scene) {
			s.machines[0].reloadWhileScraped()
			old := s.master()
			s.do(old, "sentinel", "SENTINEL", "FAILOVER", "mymaster")
			s.await("the master has moved", func() bool { return s.master() != old })
		}},
		{"only a replica has backup-url", "BackupStopped", "", func(s *scene) {
			s.replicas()[0].restart("--backup-url", "file://"+s.t.TempDir())
		}},
		{"a proxy hangs", "ProxyGone NotWhole PartDown", "BackupStopped", func(s *scene) {
			s.machines[1].signal("proxy", syscall.SIGSTOP)
			s.await("its machine still reports the others", func() bool { return s.machines[1].metric("holdfast_component_up") == 2 })
		}},
		{"all proxies are dead", "NoProxy ProxyGone PartDown", "", func(s *scene) { s.crash("proxy", s.machines...) }},
		{"their targets have vanished", "NoProxy ProxyGone", "", func(s *scene) { s.vanished = []string{"proxy", "machine"} }},
		{"two sentinels are dead", "SentinelsWithoutMajority NoProxy PartDown", "ProxyGone", func(s *scene) { s.crash("sentinel", s.machines[:2]...) }},
	}},
	{"nodes", func(s *scene) { s.serve(3) }, []alertStep{
		{"a replica hangs", "ReplicaLags NodeDown NotWhole PartDown", "NoFailover", func(s *scene) {
			s.detectFailures()
			s.replicas()[0].signal("node", syscall.SIGSTOP)
			s.do(s.master(), "proxy", "SET", "key", "value")
		}},
		{"both replicas are dead", "WriteAcksDegraded NoSpareNode NoFailover NodeDown NotWhole PartDown", "", func(s *scene) { s.crash("node", s.replicas()...) }},
		{"all nodes are dead", "NoMaster NotServing RequestsHeld NoSpareNode NoFailover NodeDown NotWhole PartDown", "WriteAcksDegraded", func(s *scene) {
			s.crash("node", s.master())
			harness.Pipelined(s.t, s.machines[0].addr("proxy"), []string{"SET", "key", "value"})
		}},
	}},
	{"files", func(s *scene) { s.serve(3) }, []alertStep{
		{"a replica starts with a damaged file", "DamagedFile", "", func(s *scene) {
			m := s.replicas()[0]
			s.await("the node knows its sentinels", func() bool { _, err := os.Stat(filepath.Join(m.dir, "data", "node", "sentinels")); return err == nil })
			m.process.Stop(s.t.Context(), time.Minute)
			s.must(os.WriteFile(filepath.Join(m.dir, "data", "node", "epoch"), nil, 0o600))
			m.start()
			m.awaitWhole()
		}},
		{"a node has had its own setting for an hour", "Notice", "DamagedFile", func(s *scene) {
			s.do(s.replicas()[0], "node", "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
			s.lasts = time.Hour
		}},
	}},
	{"copies", func(s *scene) { s.serve(3, "--node.enable-debug-command", "yes") }, []alertStep{
		{"only the master has a key", "CopiesDiffer NotWhole", "", func(s *scene) {
			s.do(s.master(), "node", "DEBUG", "POPULATE", "1")
			s.do(s.master(), "node", "HOLDFAST", "COMPARE", "START")
		}},
	}},
	{"comparisons", func(s *scene) { s.serve(3, "--node.compare-interval", "10s") }, []alertStep{
		{"a replica has missed them for a minute", "ComparisonOverdue NodeDown NotWhole PartDown", "NoFailover", func(s *scene) {
			s.crash("node", s.replicas()[0])
			master := s.master()
			harness.Await(s.t, 3*time.Minute, "the comparison is overdue", func() error {
				if harness.Sleep(1000); master.metric("holdfast_node_comparison_overdue") == 0 {
					return errors.New("not yet")
				}
				return nil
			})
		}},
	}},
	{"zones", func(s *scene) { s.zones = "aab"; s.serve(3) }, []alertStep{
		{"the only node of the other zone is dead", "ZoneDegraded NodeDown NotWhole PartDown", "", func(s *scene) {
			s.detectFailures()
			s.crash("node", s.machines[2])
		}},
	}},
	{"machines", func(s *scene) { s.serve(3, "--write-acks", "0") }, []alertStep{
		{"the leading sentinel is killed again and again", "SentinelsElect", "", func(s *scene) {
			for range 6 {
				s.killLeader()
			}
		}},
		{"the master's machine is lost", "Failover PossibleLoss NoFailover NodeDown NotWhole PartDown", "ProxyGone", func(s *scene) {
			s.detectFailures()
			s.master().lose()
		}},
		{"two machines are lost", "SentinelsWithoutMajority NoFailover NotWhole PartDown", "NodeDown NotServing ProxyGone", func(s *scene) { s.replicas()[0].lose() }},
		{"all machines are lost", "NoProxy SentinelsWithoutMajority PartDown", "", func(s *scene) { s.machines[0].lose() }},
	}},
	{"one machine", func(s *scene) {
		s.store = filepath.Join(s.t.TempDir(), "store")
		s.must(os.Mkdir(s.store, 0o700))
		s.serve(1, "--backup-url", "file://"+s.store, "--backup-interval", "100ms")
		s.await("the backup has a snapshot", func() bool { return s.machines[0].metric("holdfast_node_backup_last_snapshot_timestamp_seconds") > 0 })
	}, []alertStep{
		{"the store is emptied", "BackupGap", "", func(s *scene) {
			s.must(os.Rename(s.store, s.store+".old"))
			s.must(os.MkdirAll(s.store, 0o700))
			s.await("the node notices", func() bool {
				s.do(s.master(), "proxy", "SET", "ballast", strings.Repeat("x", 100))
				return s.master().metric("holdfast_node_backup_gaps_total") > 0
			})
		}},
		{"the store fails for hours", "BackupFails BackupTooOld BackupSnapshotOld", "", func(s *scene) {
			s.must(os.Rename(s.store, s.store+".lost"))
			s.must(os.WriteFile(s.store, nil, 0o600))
			s.do(s.master(), "proxy", "CONFIG", "SET", "backup-snapshot-interval", "1s")
			s.do(s.master(), "proxy", "SETRANGE", "ballast", strconv.Itoa(8<<20), "x")
			s.await("a snapshot is overdue", func() bool {
				return float64(time.Now().Unix())-s.master().metric("holdfast_node_backup_last_snapshot_timestamp_seconds") > 2
			})
			s.lasts = 150 * time.Minute
		}},
		{"maxmemory is near", "MemoryShort", "BackupFails BackupTooOld", func(s *scene) {
			used := s.master().metric("holdfast_node_maxmemory_used_bytes")
			s.do(s.master(), "proxy", "CONFIG", "SET", "maxmemory", strconv.Itoa(int(used*1.05)))
		}},
		{"the disk refuses writes", "DiskFails NotServing NoFailover NotWhole", "BackupFails BackupTooOld RequestsHeld", func(s *scene) {
			s.do(s.master(), "proxy", "CONFIG", "SET", "maxmemory", "0")
			s.must(unix.Prlimit(s.machines[0].pid("node"), unix.RLIMIT_FSIZE, &unix.Rlimit{}, nil))
			harness.Pipelined(s.t, s.machines[0].addr("node"), []string{"SET", "key", "value"})
		}},
	}},
	{"standby", func(s *scene) {
		s.redis = redistest.Start(s.t, "--repl-diskless-sync-delay", "0")
		s.serve(1)
		s.machines[0].run("follow", s.redis.Addr)
		s.machines[0].restart()
		s.past = append(s.past, "Failover") // the restart of an only node counts as one
	}, []alertStep{
		{"a reload", "", "", func(s *scene) { s.machines[0].reloadWhileScraped() }},
		{"the source is dead", "SiteDisconnected StandbyLags NotWhole", "NoFailover", func(s *scene) { s.redis.Kill() }},
		{"it returns empty", "SiteStopped SiteDisconnected NotWhole", "StandbyLags NoFailover", func(s *scene) { s.redis.Restart(s.t) }},
		{"a forced promotion", "PossibleLoss TwoPrimaries SiteDisconnected NotWhole", "StandbyLags NoFailover", func(s *scene) { s.machines[0].run("promote", "--force") }},
	}},
	{"cluster", func(s *scene) {
		s.cluster = clustertest.Start(s.t, 2, 1, "--cluster-require-full-coverage", "no")
		s.proxy("cluster " + s.cluster.Seeds())
	}, []alertStep{
		{"a slot stays in transit", "ReshardingStuck", "", func(s *scene) { s.cluster.BeginMove(0, s.cluster.Nodes[1]) }},
		{"a slot has no owner", "SlotsUnassigned", "ReshardingStuck", func(s *scene) { s.cluster.Unassign(16383) }},
		{"a replica is dead", "ShardWithoutReplica", "ReshardingStuck SlotsUnassigned", func(s *scene) {
			s.cluster.SetNodeTimeout(time.Second)
			s.cluster.Nodes[3].Kill()
		}},
		{"its master is dead", "ShardDown ShardWithoutReplica", "ReshardingStuck SlotsUnassigned", func(s *scene) { s.cluster.Nodes[1].Kill() }},
	}},
	{"certificates", func(s *scene) {
		s.store = savePEM(s.t, filepath.Join(s.t.TempDir(), "proxy.pem"), certify(s.t, nil, 90*day, "proxy"))
		s.proxy("master "+redistest.Start(s.t).Addr, "tls-port "+strconv.Itoa(freeport.Port(s.t)), "tls-cert-file "+s.store, "tls-key-file "+s.store, "tls-auth-clients no")
	}, []alertStep{
		{"20 days are left", "CertificateExpiresSoon", "", func(s *scene) { savePEM(s.t, s.store, certify(s.t, nil, 20*day, "proxy")) }},
		{"it has expired", "CertificateExpires", "", func(s *scene) { savePEM(s.t, s.store, certify(s.t, nil, -time.Minute, "proxy")) }},
	}},
	{"Redis Sentinel", func(s *scene) {
		s.redis = redistest.Start(s.t)
		redistest.Start(s.t, "--replicaof", s.redis.Host, s.redis.Port)
		s.await("the master lists its replica", func() bool {
			return resp.ParseInfo(harness.MustDo(s.t, s.redis.Addr, "INFO", "replication")).Sub("slave0")["state"] == "online"
		})
		file := filepath.Join(s.t.TempDir(), "sentinel.conf")
		s.must(os.WriteFile(file, []byte("sentinel monitor mymaster "+s.redis.Host+" "+s.redis.Port+" 1\n"), 0o600))
		s.proxy("sentinels "+redistest.Start(s.t, file, "--sentinel").Addr, "group mymaster")
	}, []alertStep{
		{"the master restarts", "MasterRestarted", "", func(s *scene) { s.redis.Restart(s.t) }},
	}},
}

// The alerts of conf/prometheus/alerts.yml fire on the metrics of real processes in real conditions.
func TestAlertsFire(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for _, story := range alertStories {
		t.Run(story.name, func(t *testing.T) {
			harness.Parallel(t)
			s := &scene{t: t}
			story.start(s)
			s.healthy = s.awaitAlerts(alertStep{name: "all is well"})
			for _, step := range story.steps {
				s.lasts, s.vanished = 0, nil
				step.cause(s)
				s.awaitAlerts(step)
			}
		})
	}
}

func TestEveryAlertIsCaused(t *testing.T) {
	testkit.Long(t)
	var caused []string
	for _, story := range alertStories {
		for _, step := range story.steps {
			caused = append(caused, strings.Fields(step.fires)...)
		}
	}
	rules := alertRules(t)
	if len(rules) == 0 {
		t.Fatal("alerts.yml has no alerts")
	}
	for name := range rules {
		if !slices.Contains(caused, name) {
			t.Errorf("no step of alertStories causes Holdfast%s", name)
		}
	}
}
