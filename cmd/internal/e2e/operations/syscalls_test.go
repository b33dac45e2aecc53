package operations

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
)

// Every component does all that needs an optional system call, and then stops cleanly. Where the filter allows a call,
// the call has its effect.
func TestComponentsRunUnderFilters(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	numbers := callNumbers(t)
	for name, filter := range map[string]callFilter{
		"Debian":             debianFilter(t, killAtCall),
		"Debian with errors": debianFilter(t, refuseCall),
		"Docker":             dockerFilter(t),
		"Holdfast":           ownFilter(t),
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			f := filtered{t, filter, filter.program(t, numbers), t.TempDir()}
			f.run("ca", "create", f.dir+"/ca.pem")
			f.checkComponents()
			f.checkServe()
			f.checkUp()
		})
	}
}

// filtered runs components and tools under a filter.
type filtered struct {
	*testing.T
	filter       callFilter
	program, dir string
}

func (f filtered) run(args ...string) {
	f.Helper()
	harness.MustRun(f.T, f.program, args...)
}

func (f filtered) write(name, text string) string {
	f.Helper()
	name = filepath.Join(f.dir, name)
	if err := os.WriteFile(name, []byte(text), 0o700); err != nil {
		f.Fatal(err)
	}
	return name
}

func (f filtered) start(component string, lines ...string) *harness.Service {
	s := harness.NewService(f.T, component, f.dir, freeport.Port(f.T), append(lines, "tls-group-ca "+f.dir+"/ca.pem", "tls-group-optional yes")...)
	s.Program = f.program
	s.Start(f.T)
	harness.AwaitServing(f.T, s.Process, harness.Local(s.Port), "PING")
	return s
}

func (f filtered) stop(p *child.Process) {
	f.Helper()
	if p.Stop(context.Background(), time.Minute); p.Err() != nil {
		f.Errorf("a process has ended with %v", p.Err())
	}
}

func (f filtered) checkComponents() {
	users := f.write("users.acl", "")
	master := f.start("node", "loglevel debug", "appendonly yes", "aclfile "+users, "backup-url file://"+f.TempDir())
	replica := f.start("node", fmt.Sprint("replicaof 127.0.0.1 ", master.Port))
	script := f.write("notify", "#!/bin/sh\r\necho $1 >>"+f.dir+"/notified\r\n") // CRLF makes the sentinel run a copy in memory
	raft := freeport.Port(f.T)
	lines := []string{
		fmt.Sprintf("sentinel monitor mymaster 127.0.0.1 %d 2", master.Port), "sentinel notification-script mymaster " + script,
		"sentinel down-after-milliseconds mymaster " + harness.PatientDownAfter, "sentinel raft-timeout 600ms",
		fmt.Sprintf("sentinel raft-members s1=127.0.0.1:%d s2=127.0.0.2:%[1]d", raft),
	}
	sentinel := f.start("sentinel", lines...) // finds its ID by the machine's addresses, as in migration.md
	other := f.start("sentinel", append(lines, "sentinel raft-id s2", "bind 127.0.0.1 127.0.0.2")...)
	proxy := f.start("proxy", "sentinels "+harness.Local(sentinel.Port), "group mymaster", `admin ""`, "cpu-scheduling batch")
	harness.AwaitServing(f.T, proxy.Process, harness.Local(proxy.Port), "SET", "k", "v")
	f.awaitPolicy(proxy, func() {})

	c := testkit.DialRaw(f.T, harness.Local(master.Port))
	f.awaitPolicy(master, func() {
		const depth = 10_000
		c.Send(strings.Repeat("PING\r\n", depth))
		c.Expect(strings.Repeat("+PONG\r\n", depth))
	})
	f.checkRewrite(master, master.File, "CONFIG SET slowlog-max-len %d", "CONFIG REWRITE")
	f.checkRewrite(master, users, "ACL SETUSER app%d", "ACL SAVE")
	f.checkRewrite(sentinel, sentinel.File, "ACL SETUSER app%d", "SENTINEL FLUSHCONFIG")
	for _, command := range []string{"CONFIG SET maxclients 100", "INFO everything", "MEMORY PURGE", "SAVE", "BGREWRITEAOF"} {
		harness.AwaitServing(f.T, master.Process, harness.Local(master.Port), strings.Fields(command)...)
	}

	harness.AwaitServing(f.T, sentinel.Process, harness.Local(sentinel.Port), "SENTINEL", "FAILOVER", "mymaster")
	harness.Await(f.T, 20*time.Second, "the script has run", func() error { return harness.CheckContains(f.dir+"/notified", "+switch-master") })
	for _, s := range []*harness.Service{master, sentinel, proxy} {
		f.run("reload", strconv.Itoa(s.Process.PID))
	}
	harness.AwaitServing(f.T, proxy.Process, harness.Local(proxy.Port), "SET", "k", "v")
	for _, s := range []*harness.Service{proxy, sentinel, other, master, replica} {
		f.stop(s.Process)
	}
	f.run("reset-group-id", master.Dir())
}

// awaitPolicy repeats load until the component has SCHED_BATCH, or has logged why the filter prevents that.
func (f filtered) awaitPolicy(s *harness.Service, load func()) {
	f.Helper()
	harness.Await(f.T, 20*time.Second, s.Name+" tries to change its policy", func() error {
		load()
		switch f.filter.action("sched_setattr") {
		case killAtCall:
			return harness.CheckContains(s.Log, "system call filter", "bad system call")
		case refuseCall:
			return harness.CheckContains(s.Log, "scheduling policy", "operation not permitted")
		}
		if s.Component == "node" {
			return harness.CheckContains(s.Log, enteredBatch)
		}
		return scheduledAs(s.Process.PID, unix.SCHED_BATCH)
	})
}

// checkRewrite has a component replace a file of its own, and then files of another group and another user. Only root
// can set up those. change is a command that puts a number into the file, because an unchanged file is not replaced.
func (f filtered) checkRewrite(s *harness.Service, file, change, save string) {
	f.Helper()
	own := [2]int{os.Geteuid(), os.Getegid()}
	owners := [][2]int{own}
	if own[0] == 0 {
		owners = append(owners, [2]int{0, 1}, [2]int{1, 1})
	}
	for i, owner := range owners {
		if err := os.Chown(file, owner[0], owner[1]); err != nil {
			f.Fatal(err)
		}
		number := 7654321 + i
		harness.AwaitServing(f.T, s.Process, harness.Local(s.Port), strings.Fields(fmt.Sprintf(change, number))...)
		harness.AwaitServing(f.T, s.Process, harness.Local(s.Port), strings.Fields(save)...)
		if err := harness.CheckContains(file, strconv.Itoa(number)); err != nil {
			f.Errorf("after %s: %v", save, err)
		}
		if f.filter.action("fchown") != allowCall {
			owner = own
		}
		var stat syscall.Stat_t
		if err := syscall.Stat(file, &stat); err != nil || [2]int{int(stat.Uid), int(stat.Gid)} != owner {
			f.Errorf("after %s the owner is %d:%d, want %v (%v)", save, stat.Uid, stat.Gid, owner, err)
		}
	}
}

func (f filtered) checkServe() {
	host := nextNetwork() + "1"
	cmd := exec.Command(f.program, "serve", "--peers", host, "--address", host, "--port-offset", strconv.Itoa(sceneOffset), "--dir", f.TempDir())
	serve := harness.Spawn(f.T, cmd)
	endpoint := fmt.Sprint(host, ":", 6380+sceneOffset)
	harness.AwaitServing(f.T, serve.Process, endpoint, "SET", "k", "v")
	f.run("reload", strconv.Itoa(serve.PID))
	harness.AwaitServing(f.T, serve.Process, endpoint, "SET", "k", "v")
	serve.Shutdown()
	if starts := strings.Count(serve.Out.String(), "Holdfast is starting"); starts != 2 {
		f.Errorf("serve has started a node or a sentinel %d times", starts)
	}
}

func (f filtered) checkUp() {
	c := harness.LaunchCluster(f.T, f.program, f.TempDir(), harness.ClusterPorts(f.T), "--nodes 1 --sentinels 1")
	if err := c.AwaitReady(); err != nil {
		f.Fatal(err)
	}
	before := c.Components()
	harness.MustDo(f.T, c.Proxy(), "SET", "k", "v")
	for _, p := range before {
		if !harness.IsAlive(p.PID) {
			f.Errorf("%s has ended", p.Addr)
		}
	}
	c.Stop()
}

// knownCalls lists where the program and its libraries make a call that Debian's units forbid. See "System calls" in
// docs/reference/files.md.
var knownCalls = []string{
	"github.com/google/uuid/node_net.go: Interfaces",
	"github.com/mdlayher/socket/conn_linux.go: PidfdGetfd",
	"github.com/panjf2000/gnet/v2/pkg/socket/sock_posix.go: InterfaceByName",
	"github.com/panjf2000/gnet/v2/pkg/socket/sockaddr.go: InterfaceByName",
	"github.com/vishvananda/netlink/bpf_linux.go: BPF",
	"github.com/vishvananda/netns/netns_linux.go: Mount",
	"golang.org/x/net/icmp/helper_posix.go: InterfaceByName",
	"golang.org/x/net/internal/socket/sys_posix.go: Interfaces",
	"golang.org/x/net/ipv4/doc.go: InterfaceByName",
	"golang.org/x/net/ipv6/doc.go: InterfaceByName",
	"gopkg.in/natefinch/lumberjack.v2/chown_linux.go: Chown",
	"holdfast/backend/netio/batch.go: SCHED_SETATTR",
	"holdfast/backend/netio/batch.go: SchedSetAttr",
	"holdfast/backend/netio/scheduler.go: SCHED_SETATTR",
	"holdfast/cmd/internal/child/capabilities.go: CAPSET",
	"holdfast/cmd/internal/child/capabilities.go: Capset",
	"holdfast/cmd/internal/cli/behindproxy.go: InterfaceAddrs",
	"holdfast/conf/machineaddrs.go: InterfaceAddrs",
	"holdfast/conf/syscalls.go: Chown",
	"holdfast/conf/syscalls.go: FCHOWN",
	"holdfast/proxy/internal/discovery/member.go: Interfaces",
}

// A workload cannot reach code that is added later, so this test reads the sources. It finds a call by the name of its
// wrapper or its number, and netlink sockets by the functions of package net that need them.
func TestForbiddenCallsAreKnown(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	plain := func(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }
	forbidden, debian := map[string]bool{"interfaces": true, "interfaceaddrs": true, "interfacebyname": true}, debianFilter(t, killAtCall)
	for name := range callNumbers(t) {
		forbidden[plain(name)] = debian.action(name) != allowCall
	}
	forbidden["setrlimit"] = false // Go's wrapper calls prlimit64
	call := regexp.MustCompile(`\b(?:unix|syscall|net)\.(?:SYS_)?(\w+)|\.(Chown|Lchown)\b`)
	const sources = `{{if not .Standard}}{{range .GoFiles}}{{$.ImportPath}}/{{.}} {{$.Dir}}/{{.}}{{"\n"}}{{end}}{{end}}`
	found := map[string]bool{}
	for file := range strings.Lines(harness.MustRun(t, "go", "list", "-deps", "-f", sources, "holdfast/cmd/holdfast")) {
		name, path, _ := strings.Cut(strings.TrimSpace(file), " ")
		if name == "" || strings.HasPrefix(name, "golang.org/x/sys/") {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			line, _, _ = strings.Cut(line, "// ")
			if !slices.ContainsFunc([]string{"unix.", "syscall.", "net.", "hown"}, func(s string) bool { return strings.Contains(line, s) }) {
				continue // much faster than the expression
			}
			for _, m := range call.FindAllStringSubmatch(line, -1) {
				if m[2] != "" || forbidden[plain(m[1])] {
					found[name+": "+m[1]+m[2]] = true
				}
			}
		}
	}
	if got := slices.Sorted(maps.Keys(found)); !slices.Equal(got, knownCalls) {
		t.Errorf("guard a new call with conf.CheckSystemCall, and list it in knownCalls and in the manual; found:\n%s", strings.Join(got, "\n"))
	}
}
