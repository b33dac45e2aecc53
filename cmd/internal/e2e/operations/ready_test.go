package operations

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/conf"
)

// probed is a component that is started, probed and replaced as an orchestrator would do it.
type probed struct {
	*harness.Service
	admin string
}

// probedGroup is three nodes, three sentinels and a proxy.
type probedGroup struct {
	nodes, sentinels []probed
	proxy            probed
}

// startProbedGroup starts a group, with one more line for each sentinel, and waits until it is ready.
func startProbedGroup(t *testing.T, sentinelLine string) (g probedGroup) {
	t.Helper()
	testkit.Slow(t)
	dir, base := t.TempDir(), freeport.Range(t, 21)
	// Component i has three ports: for clients, for HTTP, and for control or raft.
	addr := func(i, which int) string { return harness.Local(base + 3*i + which) }
	start := func(part string, i int, lines ...string) probed {
		p := probed{harness.NewService(t, part, dir, base+3*i, append(lines, "admin "+addr(i, 1))...), addr(i, 1)}
		p.Start(t)
		return p
	}
	for i := range 3 {
		g.nodes = append(g.nodes, start("node", i, "managed yes", "repl-diskless-sync-delay 1", fmt.Sprintf("control-port %d", base+3*i+2)))
	}
	g.proxy = start("proxy", 6, "group g", "hold-timeout 60s", "sentinels "+addr(3, 0)+" "+addr(4, 0)+" "+addr(5, 0))
	for i := 3; i < 6; i++ {
		g.sentinels = append(g.sentinels, start("sentinel", i,
			fmt.Sprintf("sentinel raft-id s%d", i), fmt.Sprintf("sentinel raft-members s3=%s s4=%s s5=%s", addr(3, 2), addr(4, 2), addr(5, 2)),
			fmt.Sprintf("sentinel monitor g 127.0.0.1 %d 2", base), "sentinel replicas g "+addr(1, 0)+" "+addr(2, 0),
			"sentinel down-after-milliseconds g 1000", sentinelLine))
		if i == 3 { // one sentinel is no majority
			for _, p := range g.all() {
				p.await(t, "/livez", "ok")
				p.await(t, "/readyz", "503")
			}
			g.proxy.wantReadyStatus(t, 1)
		}
	}
	for _, p := range g.all() {
		p.await(t, "/readyz", "ok")
	}
	g.proxy.wantReadyStatus(t, 0)
	return g
}

// wantReadyStatus checks the exit status of `holdfast health --ready`.
func (p probed) wantReadyStatus(t *testing.T, want int) {
	t.Helper()
	if _, stderr, got := harness.Execute(t, time.Minute, "health", "--ready", "--timeout", "30s", p.admin); got != want {
		t.Errorf("health --ready exits %d, want %d: %s", got, want, stderr)
	}
}

func (g probedGroup) all() []probed { return append(slices.Concat(g.nodes, g.sentinels), g.proxy) }

// await waits until the answer to a probe begins with want.
func (p probed) await(t *testing.T, path, want string) {
	t.Helper()
	awaitAnswer(t, p.admin+path, strings.HasPrefix, want)
}

// Every process is killed and loses its directory as soon as the previous one is ready. No write is lost,
// and the group needs no operator.
func TestRollingUpdateWithoutVolumes(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := startProbedGroup(t, "sentinel write-acks-policy g strict") // so that a busy machine cannot lower write-acks just before a kill
	for i, p := range g.all() {
		harness.MustDo(t, harness.Local(g.proxy.Port), "SET", "before-"+p.Name, fmt.Sprint(i))
		p.Kill()
		if err := os.RemoveAll(p.Dir()); err != nil {
			t.Fatal(err)
		}
		p.Start(t)
		p.await(t, "/readyz", "ok")
	}
	for i, p := range g.all() {
		harness.AwaitValue(t, harness.Local(g.proxy.Port), "before-"+p.Name, fmt.Sprint(i))
	}
}

// With forget-nodes-after, a node that is gone leaves the group, and joins it again when it returns.
func TestAbsentNodesAreForgotten(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := startProbedGroup(t, "sentinel forget-nodes-after 1h")
	for _, s := range g.sentinels { // a reload applies it without a new election
		if err := conf.Rewrite(s.File, conf.Sentinel, conf.Change{Key: "forget-nodes-after", Text: "1s"}); err != nil {
			t.Fatal(err)
		}
		wantReload(t, s.Process.PID, "")
	}
	awaitReplicas := func(want int) {
		t.Helper()
		harness.Await(t, time.Minute, fmt.Sprint(want, " replicas are listed"), func() error {
			v, err := harness.Do(t, 10*time.Second, harness.Local(g.sentinels[0].Port), "SENTINEL", "REPLICAS", "g")
			if err == nil && len(v.Elems) != want {
				err = fmt.Errorf("%d are", len(v.Elems))
			}
			return err
		})
	}
	gone := g.nodes[0] // the first master
	testkit.Eventually(t, "the node has saved the sentinels' addresses", func() bool {
		_, err := os.Stat(gone.Dir() + "/sentinels")
		return err == nil
	})
	gone.Kill()
	awaitReplicas(1)
	gone.Start(t)
	gone.await(t, "/readyz", "ok")
	awaitReplicas(2)
}
