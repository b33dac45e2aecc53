package charttest

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

const typo = "node.config.maxmemory-policy=allkeys-lur"

func installReleased(t *testing.T) *release {
	r := &release{cluster: newCluster(t), chart: checkOut(t, released) + "/conf/helm/holdfast", name: "a"}
	return r.install("proxy.replicas=1,image.tag=" + released)
}

// docker kills or starts the containers of the named pods. In between they are like pods in a crash loop.
func (r *release) docker(action string, names ...string) {
	for _, name := range names {
		r.cluster.docker(action, r.pod(name).container)
	}
}

// reconcileUntil reconciles until the condition holds.
func (r *release) reconcileUntil(what string, condition func() bool) {
	r.cluster.t.Helper()
	eventually(r.cluster.t, func() error {
		if pending := r.reconcile(); !condition() {
			return errors.Join(fmt.Errorf("waiting until %s", what), pending)
		}
		return nil
	})
}

// survivesTypo applies a typo that stops the rollout at node-2, and reports whether node-0 can still restart.
func (r *release) survivesTypo(values string) bool {
	first := r.pod("node-2")
	r.apply(values)
	r.reconcileUntil("the new node-2 has failed", func() bool { return r.pod("node-2") != first && !r.pod("node-2").running() })
	r.docker("restart", "node-0")
	node := r.pod("node-0")
	r.reconcileUntil("node-0 is ready or has failed", func() bool { return node.ready() == nil || !node.running() })
	return node.running()
}

func TestPodsUpgradeFromTheReleasedChart(t *testing.T) {
	r := installReleased(t)
	l, first := startLoad(r), r.manifest
	r.chart = chart
	for _, name := range []string{"node-0", "sentinel-1"} {
		r.docker("kill", name)
		eventually(t, r.pod(name[:len(name)-1]+"2").ready) // The others may have an election first.
		wantError(t, r.try("image.tag=next"), name+" is not ready")
		r.docker("start", name)
		eventually(t, r.reconcile)
	}
	wantError(t, r.try("image.tag=next,"+typo), "maxmemory-policy")
	r.runJob("test")
	r.upgrade("image.tag=next")
	r.runJob("test")
	r.store(first) // helm rollback
	eventually(t, r.reconcile)
	l.verify()
}

func TestPodsKeepTheirConfiguration(t *testing.T) {
	r := newCluster(t).install("a", "proxy.replicas=1")
	for values, want := range map[string]string{typo: "maxmemory-policy", "sentinel.raft.timout=1s": "timout", "proxy.config.hold-timeout=soon": "hold-timeout"} {
		wantError(t, r.try(values), want)
	}
	if !r.survivesTypo("upgrade.check=false," + typo) {
		t.Fatal("the typo broke node-0")
	}
	old := r.pod("node-0")
	r.docker("kill", "node-0")
	r.delete(old)
	r.reconcileUntil("node-0 is re-created", func() bool { return r.pod("node-0") != old && r.pod("node-0").ready() == nil })
	r.upgrade("upgrade.check=true,node.config.maxmemory-policy=noeviction") // The repair needs no override.
	r.runJob("test")
}

func TestPodsWaitForOneThatIsDown(t *testing.T) {
	r := &release{cluster: newCluster(t), chart: chart, name: "a", noLookup: true}
	r.install("proxy.replicas=1")
	l := startLoad(r)
	r.runJob("test")
	r.docker("kill", "node-0", "sentinel-0")
	l.awaitProgress()
	wantError(t, r.try("image.tag=next"), "must not stop now")
	wantError(t, r.try("upgrade.checkPods=false,"+typo), "maxmemory-policy")
	r.apply("upgrade.checkPods=false")

	// Without the check, as in a rollback, the pods hold back the controller.
	r.apply("image.tag=next,upgrade.check=false")
	held := []*pod{r.pod("node-2"), r.pod("sentinel-2")}
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); l.awaitProgress() {
		r.reconcile()
	}
	for _, p := range held {
		if p.stopped == nil || p.ready() != nil {
			t.Fatalf("%s should be deleted, but still serve: %v", p.Name, p.ready())
		}
	}

	// The repair of the manual.
	r.noLookup = false
	r.apply("upgrade.check=true,node.updateStrategy=OnDelete,sentinel.updateStrategy=OnDelete,node.resources.limits.memory=2Gi")
	r.delete(r.pod("node-0"))
	r.delete(r.pod("sentinel-0"))
	eventually(t, r.reconcile)
	if got := r.pod("node-0").Spec.Containers[0].Resources.Limits.Memory().String(); got != "2Gi" {
		t.Errorf("the repaired node has %s", got)
	}
	r.upgrade("node.updateStrategy=RollingUpdate,sentinel.updateStrategy=RollingUpdate")
	l.verify()
}
