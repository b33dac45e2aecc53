package operations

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

// After a failover the admin page and `status` show who is master now, who was, and why.
func TestWhatAnOperatorSees(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--restart-after 100ms")
	c.AwaitHealthy()
	old := c.Master()
	s := &harness.Scenario{Cluster: c}
	defer s.Thaw()
	s.Freeze(up.Process{PID: c.Cmd.Process.Pid}) // up must not restart the master before it has been replaced
	c.Kill(old)
	harness.Await(t, time.Minute, "another master serves", func() error {
		if now := c.Master(); now.Addr == old.Addr {
			return errors.New("it is the old one")
		}
		return nil
	})
	s.Thaw()
	c.AwaitHealthy()
	reason := old.Addr + " down"
	for _, want := range []string{"last failover: ", reason} {
		awaitOutput(c, 0, want, "status", "--dir", c.Opts.Dir)
	}

	browser := testkit.RequireProgram(t, "chromium")
	at := "http://" + harness.Local(c.Opts.AdminPort) + "/"
	// The browser's clock stands still during each of the page's requests, so on a busy machine one visit can
	// take as long as the whole wait may.
	const limit = time.Minute
	harness.Await(t, limit, "the page shows the group", func() error {
		page, _, _ := harness.ExecuteProgram(t, limit*harness.Patience, browser, "--headless=new", "--no-sandbox", "--disable-gpu",
			"--no-first-run", "--disable-background-networking", "--window-size=390,844",
			"--user-data-dir="+t.TempDir(), "--virtual-time-budget=4000", "--dump-dom", at)
		_, shown, _ := strings.Cut(page, "<header>")
		for _, want := range []string{">Serving<", ">Possible now<", c.Master().Addr, ">Leader<", "no lag", "Requests per second", reason} {
			if !strings.Contains(shown, want) {
				return fmt.Errorf("it lacks %q: %s", want, shown)
			}
		}
		return nil
	})
}
