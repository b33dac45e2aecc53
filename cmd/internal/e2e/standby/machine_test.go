package standby

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
)

// machine runs holdfast serve, or a Redis server, at one address of a site.
type machine struct {
	site    *site
	ip, dir string
	words   []string // its command line
	log     harness.SafeBuffer
	process *child.Process
}

func (m *machine) node() string     { return m.ip + ":6379" }
func (m *machine) endpoint() string { return m.ip + ":6380" }

func (m *machine) start() {
	m.site.must(os.MkdirAll(m.dir, 0o700))
	cmd := m.site.command(context.Background(), m.words...)
	cmd.Stdout, cmd.Stderr = &m.log, &m.log
	var err error
	m.process, err = child.Start(cmd)
	m.site.must(err)
}

// components returns the IDs of the supervisor's children.
func (m *machine) components() (pids []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", m.process.PID))
	for _, list := range lists {
		text, _ := os.ReadFile(list)
		for word := range strings.FieldsSeq(string(text)) {
			pid, _ := strconv.Atoi(word)
			pids = append(pids, pid)
		}
	}
	return pids
}

// signal reaches the components first, because they react to the supervisor's end.
func (m *machine) signal(sig syscall.Signal) {
	for _, pid := range m.components() {
		harness.Signal(pid, sig)
	}
	m.process.Signal(sig)
}

// kill ends all processes at once.
func (m *machine) kill() {
	if !m.process.Running() {
		return
	}
	m.signal(syscall.SIGSTOP)
	components := m.components()
	m.signal(syscall.SIGKILL)
	<-m.process.Done()
	for _, pid := range components {
		testkit.Eventually(m.site.t, "a killed process ends", func() bool { return !harness.IsAlive(pid) })
	}
}

// ask sends a request to the machine's node.
func (m *machine) ask(args ...string) (resp.Value, error) {
	ctx, cancel := context.WithTimeout(m.site.t.Context(), time.Minute)
	defer cancel()
	conn, err := m.site.dial(ctx, m.node())
	if err != nil {
		return resp.Value{}, err
	}
	defer conn.Close()
	return conn.Do(ctx, args...)
}

// info returns the fields of the node's INFO, or none if it does not answer.
func (m *machine) info() map[string]string {
	v, _ := m.ask("INFO")
	return resp.ParseInfo(v.Text)
}

// siteDB is the database of all keys. It is not the default, so a standby that forgets the selection is noticed.
const siteDB = 5

func (s *site) dial(ctx context.Context, addr string) (*client.Conn, error) {
	conn, err := client.Dial(ctx, addr, client.Options{Password: s.password(), Timeout: time.Minute})
	if err != nil {
		return nil, err
	}
	if _, err := conn.Do(ctx, "SELECT", strconv.Itoa(siteDB)); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}
