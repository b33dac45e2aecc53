package operations

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/appload"
	"holdfast/cmd/internal/e2e/harness"
)

// Workers, watchers and subscribers notice nothing while the proxy and the nodes change between the previous release
// and this build. A master that is killed returns as the installed program.
func TestApplicationsThroughAnUpgrade(t *testing.T) {
	testkit.Long(t)
	released, installed := harness.PreviousRelease(t), filepath.Join(t.TempDir(), "holdfast")
	copyProgram(t, released, installed)
	c := harness.StartReleased(t, installed, "--hold-timeout 60s --dedicated-idle 200 --restart-after 200ms")
	runs := map[string]*appload.Run{}
	for _, l := range appload.All {
		if l.Name == "queue" || l.Name == "watch" || l.Name == "fanout" {
			const pause = 100 * time.Millisecond // leaves CPU time for parallel tests
			runs[l.Name] = l.Connect(t.Context(), appload.Options{Addrs: []string{c.Proxy()}, Pause: pause})
			runs[l.Name].Start()
		}
	}
	for _, target := range []string{harness.Program(), released} {
		copyProgram(t, target, installed)
		for step := range strings.FieldsSeq("proxy master master") {
			if m := c.Master(); step == "master" {
				c.Kill(m)
				c.AwaitRestart(m)
			} else {
				harness.ReplaceProxy(t, c.State().Proxies[0].PID, c.Opts.Dir+"/p1/log")
			}
			c.AwaitHealthy()
			for name, run := range runs {
				enough := run.Steps() + 400
				testkit.Within(t, time.Minute, name+" continues", func() error {
					if run.Steps() < enough {
						return fmt.Errorf("%d steps; error: %v", run.Steps(), run.Err())
					}
					return nil
				})
			}
		}
	}
	for name, run := range runs {
		if err := run.Stop(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
