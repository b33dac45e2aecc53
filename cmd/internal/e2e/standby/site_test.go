package standby

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

// site is a host with an address for each of the machines of one group. The test's clients reach every site
// without a delay.
type site struct {
	t        *testing.T
	number   int
	network  *harness.Network
	host     *harness.Host
	dir      string
	program  string // of holdfast
	machines []*machine
}

// betweenSites runs a test with two connected sites, which have no machines yet.
func betweenSites(t *testing.T, play func(t *testing.T, a, b *site, line *wan)) {
	testkit.Long(t)
	harness.Parallel(t)
	harness.Sandboxed(t, func(t *testing.T) {
		network := harness.NewNetwork(t)
		a, b := newSite(t, network, 0), newSite(t, network, 1)
		play(t, a, b, joinSites(t, a, b))
	})
}

func newSite(t *testing.T, network *harness.Network, number int) *site {
	s := &site{t: t, number: number, network: network, host: network.NewHost(t, 16*number+1), dir: t.TempDir(), program: harness.Program()}
	s.must(os.WriteFile(s.passwordFile(), []byte(s.password()), 0o600))
	return s
}

func (s *site) String() string       { return fmt.Sprintf("site-%c", 'a'+s.number) }
func (s *site) ip(host int) string   { return s.network.IP(16*s.number + host) }
func (s *site) password() string     { return "password-of-" + s.String() }
func (s *site) passwordFile() string { return filepath.Join(s.dir, "password") }

// hosts returns the addresses of the first n machines, as --peers and holdfast follow take them.
func (s *site) hosts(n int) string {
	var all []string
	for i := range n {
		all = append(all, s.ip(i+1))
	}
	return strings.Join(all, ",")
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%s: %v", s, err)
	}
}

// addMachine starts a command, whose last word is the flag for its address.
func (s *site) addMachine(words ...string) {
	ip := s.ip(len(s.machines) + 1)
	m := &machine{site: s, ip: ip, dir: filepath.Join(s.dir, ip), process: harness.NewDaemon(s.t, ip)}
	m.words = append(words, m.ip, "--dir", m.dir)
	s.machines = append(s.machines, m)
	s.host.Shell("ip addr replace %s/24 dev eth0", ip)
	m.start()
}

// serve starts a group of n machines that can log in at its peer.
func (s *site) serve(n int, peer *site, flags ...string) {
	if n > 1 { // on a busy machine the group would otherwise lower write-acks, and then not fail over
		flags = append([]string{"--write-acks-policy", "strict"}, flags...)
	}
	for range n {
		ip := s.ip(len(s.machines) + 1) // the site's machines share one host, and so its loopback address
		admin := []string{"--proxy.admin", ip + ":9121", "--node.admin", ip + ":9131", "--sentinel.admin", ip + ":9141"}
		s.addMachine(slices.Concat([]string{s.program, "serve", "--peers", s.hosts(n), "--password-file", s.passwordFile(),
			"--source-password-file", peer.passwordFile(), "--enable-debug-command", "yes"}, admin, flags, []string{"--address"})...)
	}
}

// serveSites starts a group of n machines at each site, and waits for both.
func serveSites(a, b *site, n int, flags ...string) {
	a.serve(n, b, flags...)
	b.serve(n, a, flags...)
	a.awaitWhole()
	b.awaitWhole()
}

// tool prepares a subcommand of holdfast on a machine that runs.
func (s *site) tool(ctx context.Context, args ...string) *exec.Cmd {
	m := s.machines[slices.IndexFunc(s.machines, func(m *machine) bool { return m.process.Running() })]
	return s.host.Command(ctx, slices.Concat([]string{s.program}, args, []string{"--dir", m.dir})...)
}

func (s *site) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*time.Minute)
	defer cancel()
	out, err := s.tool(ctx, args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("holdfast %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

func (s *site) run(args ...string) string {
	s.t.Helper()
	began := time.Now()
	out, err := s.try(args...)
	s.must(err)
	s.t.Logf("%s: holdfast %s (%.1f s)\n%s", s, strings.Join(args, " "), time.Since(began).Seconds(), out)
	return out
}

// refuses fails the test unless a subcommand fails with the given words.
func (s *site) refuses(words string, args ...string) {
	s.t.Helper()
	if out, err := s.try(args...); err == nil || !strings.Contains(out, words) {
		s.t.Fatalf("%s: holdfast %q must fail with %q; its error is %v, and its output:\n%s", s, args, words, err, out)
	}
}

// begin starts a subcommand, and returns a function that kills it.
func (s *site) begin(args ...string) (interrupt func()) {
	return harness.Spawn(s.t, s.tool(s.t.Context(), args...)).Kill
}

func (s *site) follow(source *site, flags ...string) string {
	s.t.Helper()
	return s.run(append([]string{"follow", source.hosts(len(source.machines))}, flags...)...)
}

func (s *site) await(what string, check func() error) {
	s.t.Helper()
	harness.AwaitSlowly(s.t, 20*time.Second, s.String()+": "+what, check)
}

func (s *site) awaitWhole() {
	s.t.Helper()
	if master := s.master(); len(s.machines) == 1 {
		s.await("the master has a lease", func() error { // without one, it refuses writes that bypass the proxy
			if master.info()["holdfast_lease_left_ms"] == "0" {
				return errors.New("it has none")
			}
			return nil
		})
		return
	}
	s.await("the group is whole", func() error {
		_, err := s.try("status", "--wait", "10s")
		return err
	})
}

func (s *site) awaitState(want string) {
	s.t.Helper()
	s.await("the group is "+want, func() error {
		if state := s.master().info()["holdfast_site_state"]; state != want {
			return fmt.Errorf("it is %q", state)
		}
		return nil
	})
}

func (s *site) master() (master *machine) {
	s.t.Helper()
	s.await("a master serves", func() error {
		for _, master = range s.machines {
			if info := master.info(); info["role"] == "master" && info["holdfast_serving"] != "0" {
				return nil
			}
		}
		return errors.New("none does")
	})
	return master
}

func (s *site) do(args ...string) resp.Value {
	s.t.Helper()
	v, err := s.master().ask(args...)
	s.must(err)
	return v
}

// failOver kills the master's machine, and starts it again when another master serves.
func (s *site) failOver() {
	s.t.Helper()
	old := s.master()
	old.kill()
	s.t.Logf("%s: %s has replaced %s", s, s.master().ip, old.ip)
	old.start()
}

// crash kills all machines, and starts them again.
func (s *site) crash() {
	s.each((*machine).kill)
	s.each((*machine).start)
}

// rewriteFiles replaces the stream in each node's append-only file by a snapshot.
func (s *site) rewriteFiles() {
	s.t.Helper()
	for _, m := range s.machines {
		s.await("a rewrite begins", func() error {
			_, err := m.ask("BGREWRITEAOF")
			return err
		})
		testkit.Eventually(s.t, "the rewrite ends", func() bool {
			info := m.info()
			return info["aof_rewrite_in_progress"] == "0" && info["aof_rewrite_scheduled"] == "0"
		})
	}
}

func (s *site) each(do func(*machine)) {
	for _, m := range s.machines {
		do(m)
	}
}

// fill writes keys with values of 40 bytes that compress badly.
func (s *site) fill(prefix string, keys int) {
	s.t.Helper()
	const script, unit = "for i = ARGV[2], ARGV[3] do redis.call('set', ARGV[1] .. i, redis.sha1hex(i)) end", 10_000
	for from := 0; from < keys; from += unit {
		s.do("EVAL", script, "0", prefix, strconv.Itoa(from+1), strconv.Itoa(min(from+unit, keys)))
	}
}

func (s *site) digest() string { return s.do("DEBUG", "DIGEST").Text }

// awaitData waits until every node has the data with that digest.
func (s *site) awaitData(digest string) {
	s.t.Helper()
	for _, m := range s.machines {
		s.await(m.ip+" has the expected data", func() error {
			v, err := m.ask("DEBUG", "DIGEST")
			if err == nil && v.Text != digest {
				err = fmt.Errorf("it has other data, and reports %v", m.info())
			}
			return err
		})
	}
}

// awaitStream waits until the standby has everything that its source has acknowledged so far.
func (s *site) awaitStream(source *site) {
	s.t.Helper()
	mark := time.Now().String()
	source.do("SET", "mark", mark)
	s.await("the source's writes arrive", func() error {
		v, err := s.master().ask("GET", "mark")
		if err == nil && v.Text != mark {
			err = fmt.Errorf("the master reports %v", s.master().info())
		}
		return err
	})
}

// files returns the files that match a pattern in the directories of all nodes.
func (s *site) files(pattern string) []string {
	found, err := filepath.Glob(filepath.Join(s.dir, "*", "node", pattern))
	s.must(err)
	return found
}
