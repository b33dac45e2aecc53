package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"holdfast/cmd/internal/addressagent"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/exporter"
	"holdfast/cmd/internal/reload"
	"holdfast/cmd/internal/supervise"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

const (
	restartAfter = time.Second
	stopWait     = 12 * time.Minute // time limit for a proxy to linger and drain, or for a sentinel to exit
	portWait     = time.Second      // time limit for the kernel to free the ports of killed components
)

// machine supervises the three components.
type machine struct {
	plan    plan     // as of the start; a reload cannot change the directory or the identity
	args    []string // the command line, which a reload parses again
	program string
	sink    *os.File  // the components' output; a write to it may hang
	out     io.Writer // for the supervisor's messages
	log     *slog.Logger

	lock     *os.File // inherited by every component
	services map[conf.Part]*supervise.Service
	access   atomic.Pointer[view.Access] // replaced by a reload
	started  atomic.Bool                 // all services have been started
	outdated atomic.Bool                 // the disk has refused the components' files, so they still have earlier settings
	held     atomic.Bool                 // the directory is an unconfirmed copy, so only the sentinel runs
	origin   atomic.Pointer[origin]
	exporter exporter.Exporter
	agent    *agent // nil without floating-address

	// Once started is set, only reloads use these fields.
	applied    plan              // the plan that the components' files follow
	logins     supervise.Logins  // as the components last read them; the files may have changed since
	ports      []string          // the ports of every configuration so far; a component may hold one until it restarts
	notes      []string          // what the components have not applied in the current reload
	overridden reload.Overridden // what the node has reported in the current reload
}

// ExitForGood is the exit status of a machine or sentinel that a restart cannot help: see ErrRemoved,
// ErrClaimed and, for a machine, conf.ErrDamaged. The systemd unit does not restart after it.
const ExitForGood = 3

// Run runs this machine's components until ctx is done, the machine is removed from its group, or its
// earlier group claims it. args are the arguments of `holdfast serve`, and program is the path of the
// executable. The components log to sink, and the supervisor to out and log.
func Run(ctx context.Context, args []string, program string, sink *os.File, out io.Writer, log *slog.Logger) error {
	for {
		if err := runOnce(ctx, args, program, sink, out, log); !errors.Is(err, errStartAgain) {
			return err
		}
	}
}

func runOnce(ctx context.Context, args []string, program string, sink *os.File, out io.Writer, log *slog.Logger) error {
	m := &machine{args: args, program: program, sink: sink, out: out, log: log, services: map[conf.Part]*supervise.Service{}}
	for _, kind := range kinds {
		m.services[kind] = supervise.NewService(kind.String(), kind, out)
	}
	defer m.exporter.Listen("")
	defer m.serveReloads(ctx)()
	err := m.run(ctx)
	if ctx.Err() != nil {
		return nil // a stop during the startup is not an error
	}
	return advised(err)
}

func (m *machine) run(ctx context.Context) (err error) {
	if err := m.restoreDamaged(ctx, Dir(m.args)); err != nil {
		return err
	}
	if m.plan, err = readPlan(ctx, m.args); err != nil {
		return err
	}
	for _, warning := range m.plan.warnings {
		m.log.Warn(warning)
	}
	dirLock, err := supervise.LockDir(ctx, m.plan.dir)
	switch fatal, finding := m.plan.checkDir(); { // the attempt decides, but the check has the better message
	case err != nil && fatal:
		return finding
	case err != nil:
		return err
	case finding != nil:
		m.log.Warn(advised(finding).Error())
	}
	defer m.stop()
	defer dirLock.Close() // unlock first, so that the next supervisor waits for the components instead of failing
	if m.lock, _, err = supervise.LockComponents(ctx, m.plan.dir, m.out); err != nil {
		return err
	}
	os.Remove(filepath.Join(m.plan.dir, waitingFile)) // a supervisor that was killed leaves it behind
	cfg, s, err := m.configure(ctx)
	if err != nil {
		return err
	}
	for _, file := range generatedFiles(m.plan.dir) {
		_ = conf.ProtectGenerated(file) // a full disk must not keep the machine down
	}
	if addr := cfg.proxy.FloatingAddress; addr != "" {
		if m.agent, err = startAgent(func() *exec.Cmd { return m.command(addressagent.Command, addr, m.plan.hook()) }, m.out); err != nil {
			return err
		}
	}
	return m.conclude(ctx, cfg, m.supervise(ctx, cfg, s))
}

// readPlan parses the arguments and identifies this machine. A member keeps the address with which it
// entered the group, whatever the list of peers says now.
func readPlan(ctx context.Context, args []string) (p plan, err error) {
	if p.options, err = parse(args); err != nil {
		return p, err
	}
	// Without bind, an address that is mistyped or not up yet must not open the ports on all others.
	if p.outer == "" && p.address != "" && p.settings.Value(conf.Node, "bind") != "" && isForeign(ctx, p.address) {
		p.outer, p.address = p.address, ""
	}
	if err := p.checkFloating(); err != nil {
		return p, err
	}
	before, err := readRecord(p.dir)
	if err != nil {
		return p, err
	}
	p.tls = p.chooseTLS(formerTLS(p.dir))
	if !slices.Contains(storedMembers(p.dir), before.Address) {
		if p.self = before.Address; p.outer+p.address != "" || len(p.memory().machines) < 2 { // otherwise the machines that the options name may be gone
			p.self, err = p.findSelf(ctx)
		}
		return p, err
	}
	if p.self = cmp.Or(p.outer, p.address, before.Address); p.record().identity() != before.identity() {
		return p, fmt.Errorf("the data in %s belongs to a machine with %s: use the same options, or another --dir", p.dir, before.identity())
	}
	return p, nil
}

// configure writes the components' files.
func (m *machine) configure(ctx context.Context) (*configs, start, error) {
	p := m.plan
	members := storedMembers(p.dir)
	if !slices.Contains(members, p.self) {
		cfg, err := m.enter(ctx)
		return cfg, entered, err
	}
	if exists(removedFile(p.dir)) {
		return nil, 0, m.refuseStart(ctx)
	}
	if len(members) == 1 && len(p.peers) > 1 {
		m.log.Warn("This machine is the only member of its group, and peers counts only at the first start: start the others with --join " + p.self)
	}
	s := restarted
	if !hasSettings(File(p.dir, conf.Node)) {
		s = nodeEmptied
	}
	lost := p.lostMembership(members)
	cfg, err := m.preflight(ctx, lost)
	if err != nil {
		return nil, 0, err
	}
	if err := p.checkStart(ctx, members, false); err != nil {
		return nil, 0, err
	}
	if err := m.checkOrigin(); err != nil {
		return nil, 0, err
	}
	if len(lost) > 0 {
		return cfg, s, p.write(lost)
	}
	return cfg, s, m.writeOrPostpone()
}

// enter configures a machine that is not a member yet. It first waits for the others.
func (m *machine) enter(ctx context.Context) (*configs, error) {
	p := m.plan
	if err := noteWaiting(p.dir, "looking for its peers"); err != nil {
		return nil, err
	}
	defer os.Remove(filepath.Join(p.dir, waitingFile))
	cfg, err := m.preflight(ctx, p.membership(p.presumed()))
	if err != nil {
		return nil, err
	}
	if len(p.join) > 0 && len(p.peers) > 0 {
		m.log.Warn("This machine does not bootstrap a group with its peers, because it has join: it waits for a running machine among both")
	}
	if warning, _ := cfg.sentinel.Comments(); warning != "" {
		m.log.Warn(warning)
	}
	e, err := p.awaitEntrance(m.loggedIn(ctx), p.memory(), cfg.sentinel, m.log)
	if err != nil {
		return nil, err
	}
	if e.through != "" { // at a bootstrap, all have just answered
		if err := p.checkStart(ctx, e.machines, true); err != nil {
			return nil, err
		}
	}
	m.log.Info("This machine enters its group", "address", p.self, "machines", list(e.machines), "bootstrap", e.through == "")
	if err := p.write(p.membership(e)); err != nil {
		return nil, err
	}
	var o origin
	if e.through == "" && len(e.machines) == 1 && recall(p.dir).groupID == "" {
		o.Emptied = time.Now()
	}
	m.setOrigin(o)
	os.Remove(removedFile(p.dir)) // these two applied to an earlier raft log
	os.Remove(confirmFile(p.dir))
	m.held.Store(isHeld(p.dir))
	return cfg, nil
}

// preflight checks the configuration and the ports, and gives the supervisor its credentials and its metrics port.
func (m *machine) preflight(ctx context.Context, membership supervise.Settings) (*configs, error) {
	cfg, err := m.plan.check(membership)
	if err != nil {
		return nil, err
	}
	m.access.Store(&cfg.access)
	m.logins = cfg.logins
	if err := cfg.listeners().AwaitFree(ctx, portWait, m.out); err != nil {
		return nil, err
	}
	for _, kind := range kinds {
		m.exporter.SetSource(kind.String(), cfg.admin(kind))
	}
	return cfg, m.exporter.Listen(cfg.metrics)
}

func (m *machine) loggedIn(ctx context.Context) context.Context {
	return view.WithAccess(ctx, *m.access.Load())
}

func (m *machine) command(args ...string) *exec.Cmd {
	cmd := exec.Command(m.program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = m.lock, m.sink, m.sink
	return cmd
}

func (m *machine) start(kind conf.Part) error {
	cmd, spawner := m.command(kind.String(), File(m.plan.dir, kind)), child.Inheriting
	m.locateAdmin(kind)
	switch kind {
	case conf.Sentinel:
		cmd.Env = append(os.Environ(), m.plan.users.Env...)
	case conf.Proxy:
		cmd.Env = append(os.Environ(), MachineEnv+"="+m.plan.self)
	}
	if m.agent != nil {
		cmd.Env, spawner = append(cmd.Environ(), addressagent.SocketEnv+"="+m.agent.socket), child.Unprivileged
	}
	return m.services[kind].StartWith(spawner, cmd)
}

// announce prints the addresses for users once the group has a master and this machine's node has its role.
func (m *machine) announce(ctx context.Context, proxy *conf.ProxyConfig) {
	for !m.isReady(m.loggedIn(ctx)) || slices.ContainsFunc(listenAddrs(&proxy.Common), isClosed) {
		if !pause(ctx) {
			return
		}
	}
	text := "ready: Redis endpoint at " + net.JoinHostPort(m.plan.self, strconv.Itoa(cmp.Or(proxy.Port, proxy.TLS.Port)))
	if proxy.Admin != "" {
		text += ", status page at http://" + proxy.Admin + "/"
	}
	fmt.Fprintln(m.out, text+supervise.DescribeTLS(m.plan.self, &proxy.Common))
}

func (m *machine) isReady(ctx context.Context) bool {
	p := m.plan
	t, err := view.AskTopology(ctx, []string{p.addr(p.self, sentinelPort)}, p.group)
	if err != nil || !t.Serves() {
		return false
	}
	node := view.AskNode(ctx, p.addr(p.self, nodePort))
	return node.LinkUp || node.Role == "master" && node.Addr == t.Master.Addr
}

func isClosed(addr string) bool {
	conn, err := net.DialTimeout("tcp", addr, view.Patience)
	if err == nil {
		conn.Close()
	}
	return err != nil
}

// stop stops the components, and lets the next supervisor start its own. A second call does nothing.
func (m *machine) stop() {
	m.stopComponents()
	m.lock.Close()
}

// stopComponents stops the proxy first, so that its requests in flight are answered. The sentinel stops
// last, because a master needs a majority of the sentinels to hand over its role.
func (m *machine) stopComponents() {
	m.started.Store(false)
	for _, kind := range slices.Backward(kinds) {
		m.services[kind].Stop(stopWait)
	}
	if m.agent != nil { // it waits for its hook, which must not delay the others
		m.agent.stop()
	}
}
