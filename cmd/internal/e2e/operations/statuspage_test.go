package operations

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// The status page follows a group through a reload of the proxy, a failover and the loss of two sentinels.
func TestStatusPage(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	c := harness.StartCluster(t, "--restart-after 0")
	shows := func(document, pattern string) (match string) {
		t.Helper()
		harness.Await(t, time.Minute, document+" matches "+pattern, func() error {
			text, err := tryGet("http://" + harness.Local(c.Opts.AdminPort) + "/" + document)
			if match = regexp.MustCompile(pattern).FindString(text); err == nil && match == "" {
				err = fmt.Errorf("it is %s", text)
			}
			return err
		})
		return match
	}
	harness.MustDo(t, c.Proxy(), "MSET", "a", "1", "b", "2")
	sample := shows("history.json", `"at":\d+[^}]*"keys":2,`)
	shows("live.json", `"leader":true.*"possible":"yes".*2 replicas.*"keys":2,`)
	shows("live.json", `"leader":true,"version":"\d.*"upgrade":{"state":"complete","reason":"all 7 `)
	shows("metrics", `(holdfast_proxy_verdict{.*} 1\n){4}`)

	harness.ReplaceProxy(t, c.State().Proxies[0].PID, c.Opts.Dir+"/p1/log")
	shows("history.json", regexp.QuoteMeta(sample))

	master := c.Master()
	c.Kill(master)
	shows("live.json", `"silent":true.*"possible":"yes".*1 replica .*"from":"`+master.Addr)
	shows("history.json", `"from":"`+master.Addr)

	for _, s := range c.State().Sentinels[:2] {
		c.Kill(s)
	}
	shows("live.json", `"possible":"no".*"quorum":{"answer":"no"`)
	shows("metrics", `verdict="failover_possible"} 0\n.*"quorum"} 0\n.*\n.*"whole"} 0`)
}
