package backup

import (
	"os"
	"path/filepath"
	"time"

	"holdfast/cmd/internal/e2e/harness"
)

// reign is the time for which the present master is known to have been the master.
type reign struct {
	replicationID string
	since         time.Time
}

func (g *generator) noteReign() {
	if id := g.branch(); id != g.reign.replicationID {
		g.reign = reign{id, time.Now()}
	}
}

// checkNodeDirectory restores from the files of a running node. The clients must be stopped.
func (g *generator) checkNodeDirectory() {
	g.noteReign()
	master := g.master()
	node := pick(g.random, append(g.others(nil), master)...)
	files := g.store.at(node.Dir())
	g.await("the files of "+node.Name+" have every write", func() error {
		s, err := files.restore("latest")
		if err != nil {
			g.t.Fatalf("restoring from the files of %s: %v", node.Name, err)
		}
		return g.history.check(s, g.latest().want)
	})
	g.tally.toFile++

	cause := noRefusal
	if g.rewritten(node).After(g.history.writes[g.history.beforeLastFlush()].sent) {
		cause = namesRewrite
	}
	g.checkRestore(files, g.lastFlush(), cause)

	if seconds := g.listedSeconds(files.list()); len(seconds) > 0 {
		t := pick(g.random, seconds[len(seconds)-1], pick(g.random, seconds...))
		m := g.second(t)
		if node != master || t.Before(g.reign.since) { // a replica stamps writes as they arrive
			m.want.shortest = 0
		}
		g.checkRestore(files, m, noRefusal)
	}
}

// rewritten returns when a node's append-only file was last replaced, as by a full resync.
func (g *group) rewritten(node *harness.Service) time.Time {
	manifest, err := os.Stat(filepath.Join(node.Dir(), "appendonlydir", "appendonly.aof.manifest"))
	g.store.must(err)
	return manifest.ModTime()
}
