package operations

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/conf"
)

const planted = "planted"

// plantedSettings returns every confidential directive of a component, each with its words.
func plantedSettings(part conf.Part) (all [][]string) {
	for _, d := range conf.Directives(part) {
		name := strings.Replace(d.Name, "monitor.", "monitor.mymaster.", 1)
		switch {
		case !d.Confidential(), name == "join": // a token excludes the others, so it gets a file of its own
		case name == "user":
			all = append(all, []string{name, "app", "on", ">" + planted, "~" + planted + "*"})
		case d.Type == conf.Renames:
			all = append(all, []string{name, "flushall", planted})
		default:
			all = append(all, []string{name, planted})
		}
	}
	return all
}

func startPlanted(t *testing.T, part conf.Part, byFlag bool, lines ...string) *harness.Service {
	var flags []string
	for _, words := range plantedSettings(part) {
		if key, ofGroup := strings.CutPrefix(words[0], "monitor.mymaster."); byFlag {
			flags = slices.Concat(flags, []string{"--" + words[0]}, words[1:])
		} else if ofGroup {
			lines = append(lines, "sentinel "+key+" mymaster "+strings.Join(words[1:], " "))
		} else {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	s := harness.NewService(t, part.String(), t.TempDir(), freeport.Port(t), append(lines, "admin "+harness.Local(freeport.Port(t)))...)
	cmd := exec.Command(harness.Program(), append([]string{s.Component, s.File}, flags...)...)
	s.Process = harness.Spawn(t, cmd).Process
	return s
}

func TestToolsShowNoSecretKeyOrValue(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for _, byFlag := range []bool{false, true} {
		t.Run(fmt.Sprint("flags=", byFlag), func(t *testing.T) {
			harness.Parallel(t)
			raft := harness.Local(freeport.Port(t))
			node := startPlanted(t, conf.Node, byFlag, "managed yes", fmt.Sprint("control-port ", freeport.Port(t)))
			sentinel := startPlanted(t, conf.Sentinel, byFlag, "raft-single yes", "raft-id a", "raft-listen "+raft, "raft-members a="+raft,
				fmt.Sprintf("sentinel monitor mymaster 127.0.0.1 %d 1", node.Port), "sentinel write-acks mymaster 0")
			proxy := startPlanted(t, conf.Proxy, byFlag, "group mymaster", "sentinels "+harness.Local(sentinel.Port))
			run := func(args ...string) string {
				out, errs, _ := harness.Execute(t, time.Minute, args...)
				return out + errs
			}
			do := func(s *harness.Service, want string, args ...string) {
				testkit.Within(t, time.Minute, args[0], func() error {
					return harness.CheckText(run(append([]string{"cli", "-h", "127.0.0.1", "-p", fmt.Sprint(s.Port), "-a", planted}, args...)...), want)
				})
			}
			inspect := func(file string, wanted []string) error {
				archive, shown := filepath.Join(t.TempDir(), "report.tar.gz"), ""
				for _, tool := range [][]string{{"config"}, {"config", "--json"}, {"status", "--history"}, {"report", "-o", archive}, {"report", "-o", archive}} {
					shown += run(append(tool, "--file", file, "--auth-pass", planted, "--sentinel-pass", planted)...)
				}
				shown += harness.MustRun(t, "tar", "-xOf", archive)
				if found := regexp.MustCompile(fmt.Sprintf("(?i).*(%s|%.8x).*", planted, sha256.Sum256([]byte(planted)))).FindAllString(shown, -1); found != nil {
					t.Errorf("the tools show %q", found)
				}
				for _, want := range append(wanted, "file exists") {
					if !strings.Contains(shown, want) {
						return fmt.Errorf("no %q in:\n%s", want, shown)
					}
				}
				return nil
			}
			check := func(file string, wanted ...string) { // on a busy machine, a component may answer a tool too late
				testkit.Within(t, time.Minute, "the tools show the group", func() error { return inspect(file, wanted) })
			}
			do(proxy, "OK", "SET", planted+"-key", planted+"-value")
			do(proxy, planted, "EVAL", "return redis.error_reply(redis.call('GET', KEYS[1]) .. ' is bad')", "1", planted+"-key")
			do(proxy, "unknown command", planted+"-command", planted)
			check(proxy.File, "serving: yes", "db0:keys=1", "(hidden)", "holdfast_proxy_")

			wanted := []string{"auth-pass set to ***", "sentinel-pass changed"}
			for _, d := range conf.Directives(conf.Node) {
				if d.Confidential() && d.Settable() {
					do(node, "OK", "CONFIG", "SET", d.Name, planted+"-2")
					wanted = append(wanted, d.Name+" changed")
				}
			}
			do(sentinel, "OK", "SENTINEL", "SET", "mymaster", "auth-pass", planted)
			do(sentinel, "OK", "SENTINEL", "CONFIG", "SET", "sentinel-pass", planted+"-2")
			do(sentinel, "sentinel-pass changed", "HOLDFAST", "FAILOVERS", "mymaster", "EVENTS")
			check(proxy.File, wanted...)

			proxy.Kill()
			proxy = startPlanted(t, conf.Proxy, byFlag, "group mymaster", "sentinels "+harness.Local(sentinel.Port), fmt.Sprint("port ", proxy.Port), "timeout 77")
			do(sentinel, "started with timeout set to 77", "HOLDFAST", "FAILOVERS", "mymaster", "EVENTS")

			node.Kill()
			proxy.Kill()
			do(sentinel, `"down"`, "HOLDFAST", "FAILOVERS", "mymaster", "EVENTS")
			check(proxy.File, "not included: node", harness.Local(node.Port)+": down")
			check(harness.NewService(t, "proxy", t.TempDir(), proxy.Port, "join hf1_"+planted).File, "not included")
		})
	}
}

func TestOnlyTheJournalGetsPriorities(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for _, format := range conf.Lookup(conf.Node, "log-format").Enum {
		for _, isJournal := range []bool{true, false} {
			dir := t.TempDir()
			out, err := os.Create(filepath.Join(dir, "out"))
			var st syscall.Stat_t
			if err != nil || syscall.Stat(out.Name(), &st) != nil || os.WriteFile(filepath.Join(dir, "dump.rdb"), []byte("not a snapshot"), 0o600) != nil {
				t.Fatal("cannot prepare the files", err)
			}
			defer out.Close()
			if !isJournal {
				st.Ino++
			}
			cmd := exec.CommandContext(t.Context(), harness.Program(), "node", "--dir", dir, "--bind", "127.0.0.1", "--port", fmt.Sprint(freeport.Port(t)),
				"--control-port", fmt.Sprint(freeport.Port(t)), "--admin", "127.0.0.1:0", "--log-format", format, "--io-threads", "2")
			cmd.Stdout, cmd.Stderr, cmd.Env = out, out, append(os.Environ(), fmt.Sprintf("JOURNAL_STREAM=%d:%d", st.Dev, st.Ino))
			_ = cmd.Run() // it fails at the snapshot
			log, _ := os.ReadFile(out.Name())
			for pattern, want := range map[string]bool{`^<6>`: isJournal, `^<4>.*io-threads`: isJournal, `^<3>holdfast: `: isJournal, `^[^<]`: !isJournal} {
				if regexp.MustCompile("(?m)"+pattern).Match(log) != want {
					t.Errorf("%s, journal %v: want %v for %s in:\n%s", format, isJournal, want, pattern, log)
				}
			}
		}
	}
}
