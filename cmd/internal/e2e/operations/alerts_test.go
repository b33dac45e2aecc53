package operations

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
)

var (
	alertsHealthy = flag.Duration("alerts.healthy", 0, "how long a real Prometheus must see no alert beside a healthy group, before it sees the drills; 0: leave this test out")
	alertsUp      = flag.String("alerts.up", "", "further flags of that group")
)

// alertDrill breaks something and repairs it. While it is broken all alerts in fires have to come, and besides them only
// those in also: a busy machine takes longer than the 10 seconds for which requests may be held in a failover.
type alertDrill struct {
	name  string
	fires []string
	also  []string
	begin func(w *watchedGroup) (end func())
}

var alertDrills = []alertDrill{
	{"a replica is down", []string{"NodeDown", "PartDown"}, []string{"ReplicaLags"}, func(w *watchedGroup) func() {
		return w.freeze(w.replicas()[0])
	}},
	{"no proxy", []string{"NoProxy", "PartDown"}, nil, func(w *watchedGroup) func() { return w.freeze(w.State().Proxies...) }},
	{"sentinels without a majority", []string{"SentinelsWithoutMajority", "NoFailover", "PartDown"}, nil, func(w *watchedGroup) func() {
		return w.freeze(w.State().Sentinels[:2]...)
	}},
	{"the sentinels elect again and again", []string{"SentinelsElect"}, []string{"SentinelsWithoutMajority"}, func(w *watchedGroup) func() {
		for range 7 {
			thaw := w.freeze(w.Leader())
			w.Leader() // waits for another one
			thaw()
		}
		return func() {}
	}},
	{"a replica lags", []string{"ReplicaLags"}, []string{"NodeDown"}, func(w *watchedGroup) func() {
		replica := w.replicas()[0]
		var slept sync.WaitGroup
		slept.Go(func() { harness.Do(w.T, 5*time.Minute, replica.Addr, "DEBUG", "SLEEP", "90") })
		return slept.Wait
	}},
	{"too few replicas for write-acks", []string{"WriteAcksDegraded", "NoSpareNode", "NoFailover", "NodeDown", "PartDown"}, []string{"ReplicaLags"}, func(w *watchedGroup) func() {
		return w.freeze(w.replicas()...)
	}},
	{"maxmemory is near", []string{"MemoryShort"}, nil, func(w *watchedGroup) func() {
		// Without data, the growth of the replication backlog would use up the margin, and writes would fail.
		harness.MustDo(w.T, w.Proxy(), "SETRANGE", "ballast", strconv.Itoa(20<<20), "x")
		used, _ := strconv.Atoi(resp.ParseInfo(harness.MustDo(w.T, w.Master().Addr, "INFO", "memory"))["used_memory"])
		harness.MustDo(w.T, w.Proxy(), "CONFIG", "SET", "maxmemory", strconv.Itoa(used*21/20))
		return func() {
			harness.MustDo(w.T, w.Proxy(), "CONFIG", "SET", "maxmemory", "0")
			harness.MustDo(w.T, w.Proxy(), "DEL", "ballast")
		}
	}},
	{"the master's disk is full", []string{"DiskFails", "Failover disk"}, []string{"RequestsHeld", "NodeDown"}, func(w *watchedGroup) func() {
		disk := w.disks[slices.Index(w.State().Nodes, w.Master())]
		disk.Fill()
		return disk.Free
	}},
	{"the master is killed", []string{"Failover down"}, []string{"RequestsHeld"}, func(w *watchedGroup) func() {
		w.Kill(w.Master())
		return func() {}
	}},
	{"no node answers", []string{"NoMaster", "NotServing", "RequestsHeld", "PartDown"}, []string{"NoFailover", "NodeDown", "NoSpareNode", "WriteAcksDegraded", "Failover down"}, func(w *watchedGroup) func() {
		return w.freeze(w.State().Nodes...)
	}},
	{"answered writes may be lost", []string{"PossibleLoss", "Failover down"}, []string{"RequestsHeld"}, func(w *watchedGroup) func() {
		harness.MustDo(w.T, w.State().Sentinels[0].Addr, "SENTINEL", "SET", up.Group, "write-acks", "0")
		harness.Await(w.T, 30*time.Second, "no replica has to confirm", func() error {
			if n := resp.ParseInfo(harness.MustDo(w.T, w.Master().Addr, "INFO", "replication"))["holdfast_write_acks"]; n != "0" {
				return errors.New("write-acks is " + n)
			}
			return nil
		})
		w.Kill(w.Master())
		return func() {
			harness.MustDo(w.T, w.State().Sentinels[0].Addr, "SENTINEL", "SET", up.Group, "write-acks", "1")
		}
	}},
}

// lasting alerts report a past event and keep firing for some time.
var lasting = []string{"SentinelsElect", "Failover disk", "Failover down", "PossibleLoss"}

// A real Prometheus, with the files that are delivered, sees no alert while a group is healthy, and the right ones in
// each drill.
func TestAlertsInDrills(t *testing.T) {
	if *alertsHealthy == 0 {
		t.Skip("run by -alerts.healthy 10m")
	}
	w := watchGroup(t)
	for began := time.Now(); time.Since(began) < *alertsHealthy; time.Sleep(time.Second) {
		if firing := w.firing(); len(firing) > 0 {
			t.Fatalf("after %v a healthy group has %v", time.Since(began), firing)
		}
	}
	t.Logf("no alert for %v", *alertsHealthy)
	var past []string // lasting alerts of earlier drills
	for _, d := range alertDrills {
		began, seen := time.Now(), map[string]bool{}
		end := d.begin(w)
		harness.Await(t, 2*time.Minute, d.name+": its alerts fire", func() error {
			for _, name := range w.firing() {
				seen[name] = true
			}
			for _, name := range d.fires {
				if !seen[name] {
					return fmt.Errorf("%s does not; there are %v", name, w.firing())
				}
			}
			return nil
		})
		t.Logf("%s: %v after %v", d.name, d.fires, time.Since(began).Round(time.Second))
		end()
		harness.Await(t, 3*time.Minute, d.name+": the alerts end", func() error {
			for _, name := range w.firing() {
				seen[name] = true
				if !slices.Contains(lasting, name) {
					return fmt.Errorf("there is still %s", name)
				}
			}
			return nil
		})
		for name := range seen {
			if !slices.Contains(slices.Concat(d.fires, d.also, past), name) {
				t.Errorf("%s: %s fired, too", d.name, name)
			}
			if slices.Contains(lasting, name) {
				past = append(past, name)
			}
		}
		w.AwaitHealthy()
	}
}

// watchedGroup is a group whose nodes have disks of their own, with a client that writes and a Prometheus.
type watchedGroup struct {
	*harness.Cluster
	disks      []*harness.SmallDisk
	prometheus string            // its address
	targets    map[string]string // the admin address of each process, by component and process id
}

func watchGroup(t *testing.T) *watchedGroup {
	t.Helper()
	program := testkit.RequireProgram(t, "prometheus")
	c, disks := harness.DiskCluster(t, "--enable-debug-command local "+*alertsUp, "n1", "n2", "n3")
	w := &watchedGroup{Cluster: c, disks: disks, prometheus: freeport.Addr(t), targets: map[string]string{}}
	c.AwaitHealthy()
	dir := w.configure()
	server := exec.Command(program, "--config.file="+filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path="+filepath.Join(dir, "data"),
		"--web.listen-address="+w.prometheus, "--log.level=warn")
	server.Stdout, server.Stderr = t.Output(), t.Output()
	running, err := child.Start(server)
	if err != nil {
		t.Fatal(err)
	}
	stop := make(chan struct{})
	var helpers sync.WaitGroup
	helpers.Go(func() { w.every(stop, time.Second, func() { w.writeTargets(dir) }) })
	helpers.Go(func() {
		w.every(stop, 100*time.Millisecond, func() { harness.Do(t, 30*time.Second, w.Proxy(), "SET", "key", "value") })
	})
	t.Cleanup(func() {
		close(stop)
		helpers.Wait()
		running.Stop(t.Context(), 10*time.Second)
	})
	harness.Await(t, time.Minute, "Prometheus has scraped every part", func() error {
		text, err := tryGet("http://" + w.prometheus + "/api/v1/query?query=sum(up)")
		if err == nil && !strings.Contains(text, `"7"`) {
			err = errors.New(text)
		}
		return err
	})
	return w
}

func (w *watchedGroup) every(stop <-chan struct{}, pause time.Duration, f func()) {
	for {
		f()
		select {
		case <-stop:
			return
		case <-time.After(pause):
		}
	}
}

// staticTargets are those of the delivered file.
var staticTargets = regexp.MustCompile(`(job_name: (\S+)\n\s+)static_configs:\n\s+- targets: .*`)

// configure copies the delivered files. The targets become files, because a component of `up` gets another port when it is
// started again.
func (w *watchedGroup) configure() (dir string) {
	w.T.Helper()
	dir = w.T.TempDir()
	for _, name := range []string{"prometheus.yml", "alerts.yml"} {
		b, err := os.ReadFile(filepath.Join(monitoringDir, name))
		if err != nil {
			w.T.Fatal(err)
		}
		b = staticTargets.ReplaceAll(b, []byte("${1}file_sd_configs:\n      - files: [${2}.json]"))
		if strings.Contains(string(b), "static_configs") {
			w.T.Fatalf("%s has targets that are not replaced", name)
		}
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
			w.T.Fatal(err)
		}
	}
	w.writeTargets(dir)
	return dir
}

// writeTargets gives Prometheus the components' admin addresses. A component that does not
// respond keeps its previous address.
func (w *watchedGroup) writeTargets(dir string) {
	type target struct {
		Targets []string          `json:"targets"`
		Labels  map[string]string `json:"labels"`
	}
	s, err := up.ReadState(w.Opts.Dir)
	if err != nil {
		return // the group ends
	}
	for job, parts := range map[string][]up.Process{"holdfast-node": s.Nodes, "holdfast-sentinel": s.Sentinels, "holdfast-proxy": s.Proxies} {
		var all []target
		for i, p := range parts {
			process := fmt.Sprint(p.Addr, " ", p.PID)
			switch {
			case job == "holdfast-proxy":
				w.targets[p.Addr] = harness.Local(w.Opts.AdminPort + i)
			case w.targets[process] == "" && p.PID != 0:
				if addr, err := harness.AdminAddr(w.T, p); err == nil {
					w.targets[process], w.targets[p.Addr] = addr, addr
				}
			}
			all = append(all, target{[]string{w.targets[p.Addr]}, map[string]string{"instance": p.Addr}})
		}
		b, _ := json.Marshal(all)
		file := filepath.Join(dir, job+".json")
		if had, _ := os.ReadFile(file); string(had) != string(b) {
			os.WriteFile(file+".new", b, 0o600)
			os.Rename(file+".new", file)
		}
	}
}

// firing are the alerts that fire, without the name of the product. That of a failover has its cause.
func (w *watchedGroup) firing() (names []string) {
	w.T.Helper()
	var reply struct {
		Data struct {
			Alerts []struct {
				State  string
				Labels map[string]string
			}
		}
	}
	if err := json.Unmarshal([]byte(get(w.T, "http://"+w.prometheus+"/api/v1/alerts")), &reply); err != nil {
		w.T.Fatal(err)
	}
	for _, a := range reply.Data.Alerts {
		if a.State == "firing" {
			names = append(names, strings.TrimSpace(strings.TrimPrefix(a.Labels["alertname"], "Holdfast")+" "+a.Labels["cause"]))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// freeze stops processes until end is called.
func (w *watchedGroup) freeze(parts ...up.Process) (end func()) {
	w.T.Helper()
	for _, p := range parts {
		if err := harness.Signal(p.PID, syscall.SIGSTOP); err != nil {
			w.T.Fatal(err)
		}
	}
	end = sync.OnceFunc(func() {
		for _, p := range parts {
			harness.Signal(p.PID, syscall.SIGCONT)
		}
	})
	w.T.Cleanup(end)
	return end
}

func (w *watchedGroup) replicas() []up.Process {
	master := w.Master()
	return slices.DeleteFunc(w.State().Nodes, func(p up.Process) bool { return p == master })
}
