package operations

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/election/verdict"
)

// A single slow request shows in its stage, also from another proxy. Only lower bounds are checked.
func TestOneSlowRequestShows(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--proxies 2 --node.enable-debug-command yes --node.appendonly yes --node.appendfsync always")
	c.AwaitHealthy()
	proxies, master := c.State().Proxies, c.Master()
	shows := func(ms float64, stages ...protocol.Stage) {
		t.Helper()
		harness.Await(t, 30*time.Second, fmt.Sprint("status shows ", stages), func() error {
			out, _, _ := harness.Execute(t, time.Minute, "status", "--json", "--sentinel", c.State().Sentinels[0].Addr, "--proxy", proxies[1].Addr)
			var got struct{ Latency verdict.Latency }
			err := json.Unmarshal([]byte(out), &got)
			for _, stage := range stages {
				if !slices.ContainsFunc(got.Latency.Stages, func(s verdict.StageTime) bool { return s.Stage == stage && s.MaxMS >= ms }) {
					err = fmt.Errorf("it has %+v", got)
				}
			}
			return err
		})
	}
	harness.MustDo(t, c.Proxy(), "DEBUG", "SLEEP", "0.1")
	shows(100, protocol.StageClient, protocol.StageCommand)

	harness.MustDo(t, master.Addr, "DEBUG", "AOF-FLUSH-SLEEP", "250000")
	harness.MustDo(t, c.Proxy(), "SET", "a", "1")
	harness.MustDo(t, c.Proxy(), "SET", "a", "2") // the first may have been written before the delay applied
	harness.MustDo(t, master.Addr, "DEBUG", "AOF-FLUSH-SLEEP", "0")
	shows(100, protocol.StageDisk, protocol.StageConfirmation)

	syscall.Kill(proxies[0].PID, syscall.SIGSTOP)
	time.Sleep(200 * time.Millisecond) // its threads stop one by one
	replies := harness.Pipelined(t, c.Proxy(), []string{"GET", "a"})
	time.Sleep(time.Second)
	syscall.Kill(proxies[0].PID, syscall.SIGCONT)
	<-replies
	shows(600, protocol.StageClient, protocol.StageProxy)
	shows(0, protocol.StageNetwork)

	for document, want := range map[string]string{"metrics": `latency_max_seconds{node="",stage="client"}`, "live.json": `"stage":"client"`} {
		if text := harness.MustGet(t, "http://"+harness.Local(c.Opts.AdminPort)+"/"+document); !strings.Contains(text, want) {
			t.Errorf("%s lacks %s", document, want)
		}
	}
}

// Holdfast's checks reach neither SLOWLOG nor the users' counts. The same commands of an application do, and so does
// real work on a connection that claims to be a check.
func TestOwnChecksAreNotCounted(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--slowlog-log-slower-than 0 --slowlog-max-len 10000")
	c.AwaitHealthy()
	counts := func() string {
		return fmt.Sprint(regexp.MustCompile(`holdfast_proxy_user_.*{.*`).FindAllString(harness.MustGet(t, "http://"+harness.Local(c.Opts.AdminPort)+"/metrics"), -1))
	}
	nodes := c.State().Nodes
	logged := func() (all []string) {
		for _, n := range nodes {
			v, err := harness.Do(t, time.Minute, n.Addr, "SLOWLOG", "GET", "-1")
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range v.Elems {
				if words := e.Elems[3].Strings(); words[0] != "SLOWLOG" {
					all = append(all, strings.Join(words, " "))
				}
			}
			harness.MustDo(t, n.Addr, "SLOWLOG", "RESET")
		}
		return all
	}
	before := counts()
	logged()
	for _, tool := range []string{"status --dir " + c.Opts.Dir, "status --history --dir " + c.Opts.Dir, "health " + c.Proxy(), "health " + nodes[0].Addr, "top -i 1s " + c.Proxy()} {
		harness.Execute(t, time.Minute, strings.Fields(tool)...)
	}
	if after, entries := counts(), logged(); after != before || entries != nil {
		t.Errorf("the users' counts went from %s to %s, and SLOWLOG has %q", before, after, entries)
	}
	for request, check := range map[string]bool{"INFO cpu": false, "ROLE": false, "KEYS x": true, "SETRANGE k 0 v": true} {
		for _, addr := range []string{c.Proxy(), c.Master().Addr} {
			before = counts()
			conn, err := client.Dial(t.Context(), addr, client.Options{Check: check, Timeout: time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			conn.Do(t.Context(), strings.Fields(request)...)
			conn.Close()
			if entries := logged(); !slices.Contains(entries, request) || addr == c.Proxy() && counts() == before {
				t.Errorf("%s at %s is not counted; SLOWLOG has %q", request, addr, entries)
			}
		}
	}
}
