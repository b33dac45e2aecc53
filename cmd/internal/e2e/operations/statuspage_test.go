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
	harness.Parallel(t)
	c := harness.StartCluster(t, "--restart-after 0")
	shows := func(document, pattern string) (match string) {
		t.Helper()
		harness.Await(t, time.Minute, document+" matches "+pattern, func() error {
			text, err := harness.Get("http://" + harness.Local(c.Opts.AdminPort) + "/" + document)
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

	saysOfReads := func(pattern string, flags ...string) {
		t.Helper()
		out, _, _ := harness.Execute(t, time.Minute, append([]string{"status", "--dir", c.Opts.Dir}, flags...)...)
		if !regexp.MustCompile(pattern).MatchString(out) {
			t.Errorf("status does not match %s:\n%s", pattern, out)
		}
	}
	reader := c.Replicas()[0].Addr
	for range 20 { // holdfast up has read once, at any node
		harness.MustDo(t, reader, "GET", "a")
	}
	harness.MustDo(t, reader, "CONFIG", "RESETSTAT")
	saysOfReads(`reads: 2[01] in the last 10 s .*(95|100)% at ` + reader)
	saysOfReads(`"total":2[01],"shares":.*"`+reader+`":(0.95|1)`, "--json")
	shows("live.json", `"readShare":(0.95|1)`)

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
