package failover

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

// A scan returns every member that exists throughout, even if the master dies during the scan.
// All nodes iterate in the same order, so the cursor stays valid.
func TestScanGoesOnAfterAFailover(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--down-after-milliseconds 1000 --hold-timeout 60s")
	c.AwaitHealthy()
	conn := harness.Dial(t, c.Proxy(), client.Options{})
	ask := func(args ...string) resp.Value {
		t.Helper()
		v, err := conn.Do(t.Context(), args...)
		if err != nil {
			t.Fatalf("%v: %v", args, err)
		}
		return v
	}
	const members = 5000
	add, set := []string{"SADD", "s"}, []string{"MSET"}
	for i := range members {
		add = append(add, fmt.Sprint("m", i))
		set = append(set, fmt.Sprint("k", i), "")
	}
	ask(set...)
	ask(add...)
	for _, scan := range [][]string{{"SSCAN", "s"}, {"SCAN"}} {
		seen, steps := map[string]bool{}, 0
		for cursor := "0"; steps == 0 || cursor != "0"; steps++ {
			if steps == 10 {
				c.AwaitHealthy()
				c.Kill(c.Master())
			}
			page := ask(append(scan[:len(scan):len(scan)], cursor, "COUNT", "100")...)
			cursor = page.Elems[0].Text
			for _, m := range page.Elems[1].Elems {
				seen[m.Text] = true
			}
		}
		if len(seen) < members {
			t.Errorf("%v gave %d members of %d", scan, len(seen), members)
		}
		if most := members/100 + 30; steps > most {
			t.Errorf("%v took %d steps, more than %d: it began anew", scan, steps, most)
		}
	}
	harness.Await(t, time.Minute, "replicas answer scans", func() error {
		before := harness.ProxyReads(t, c, "replica")
		ask("SSCAN", "s", "0")
		if harness.ProxyReads(t, c, "replica") == before {
			return errors.New("the master did")
		}
		return nil
	})
}
