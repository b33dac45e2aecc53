package deploy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/serve"
	"holdfast/conf"
)

// restartAfter is RestartSec of the systemd units.
const restartAfter = time.Second

// installer is what the overlay adds to child.Spawner.
type installer interface {
	Install(path string, program func(args []string, exited func(status int)) (signal func(syscall.Signal)))
}

// startUnit starts the machine's systemd unit, unless the machine was removed or is being repaired.
func (m *Machine) startUnit() {
	if m.removed || m.repair.running() {
		return
	}
	for _, c := range m.components {
		c.exited = nil
	}
	m.unit = startProcess(m.Machine, "serve", func(ctx context.Context) {
		switch err := m.runUnit(ctx); {
		case ctx.Err() != nil:
		case m.leaving && (err == nil || errors.Is(err, serve.ErrRemoved)):
			m.departed = true
		case errors.Is(err, syscall.EIO):
			m.restartUnit()
		default:
			m.group.report(fmt.Errorf("start: the supervisor of %s has exited: %w", m.Name, err))
		}
	})
}

// restartUnit does what systemd does when the supervisor has failed.
func (m *Machine) restartUnit() {
	for _, c := range m.components {
		c.process.Kill()
	}
	m.Start("systemd", func() {
		if time.Sleep(restartAfter); !m.unit.running() {
			m.startUnit()
		}
	})
}

func (m *Machine) runUnit(ctx context.Context) error {
	if password := m.group.Spec.Password; password != "" {
		if err := writeIfMissing(PasswordFile, password); err != nil {
			return err
		}
	}
	if m.Node == nil {
		return m.runWitness(ctx)
	}
	if m.group.hasUsersFile() {
		if err := writeIfMissing(UsersFile, m.group.usersFile()); err != nil {
			return err
		}
	}
	out, err := os.Create("/serve.out")
	if err != nil {
		return err
	}
	program := "/" + m.Name + "/holdfast"
	any(child.Inheriting).(installer).Install(program, m.spawn)
	return serve.Run(ctx, m.serveArgs(), program, out, out, m.log("serve"))
}

func (m *Machine) spawn(args []string, exited func(status int)) (signal func(syscall.Signal)) {
	i := slices.IndexFunc(m.components, func(c *Component) bool { return c.Name == args[0] })
	return m.components[i].spawn(exited)
}

func (m *Machine) serveArgs() (args []string) {
	spec := m.group.Spec
	flags := map[string]string{
		"dir":                  Dir,
		"announce-ip":          m.Addr.String(), // the simulated kernel does not list its interfaces
		"availability-zone":    m.Zone,
		"enable-debug-command": "yes",
	}
	if m.group.resized {
		flags["join"] = hosts(without(m.group.servers(), m))
	}
	if flags["join"] == "" {
		flags["peers"] = hosts(m.group.servers())
	}
	if spec.Password != "" {
		flags["password-file"] = PasswordFile
	} else {
		flags["protected-mode"] = "no"
	}
	if spec.Floating {
		flags["floating-address"] = spec.host(floatingHost).String()
	}
	maps.DeleteFunc(flags, func(_, value string) bool { return value == "" })
	maps.Copy(flags, spec.Settings)
	if flags["read-policy"] == "replica" && (spec.Machines < 3 || spec.Witness) { // one failure would block all reads
		delete(flags, "read-policy")
	}
	if m.group.hasUsersFile() { // a node takes its users from only one source
		delete(flags, "node.user")
	}
	for _, key := range slices.Sorted(maps.Keys(flags)) {
		args = append(args, "--"+key, flags[key])
	}
	return args
}

func hosts(machines []*Machine) string {
	var all []string
	for _, m := range machines {
		all = append(all, m.Addr.String())
	}
	return strings.Join(all, ",")
}

// runWitness keeps a sentinel running as docs/deploy.md describes, once the other machines have formed the group.
func (m *Machine) runWitness(ctx context.Context) error {
	for m.group.seen.opened == m.group.forgotten && poll.Sleep(ctx, pollEvery) {
	}
	for ctx.Err() == nil {
		if err := writeIfMissing(m.Sentinel.file(), m.witnessConfig()); err != nil {
			return err
		}
		exited := make(chan int, 1)
		signal := m.Sentinel.spawn(func(status int) { exited <- status })
		stop := context.AfterFunc(ctx, func() { signal(syscall.SIGTERM) })
		if <-exited == serve.ExitForGood {
			return serve.ErrRemoved
		}
		stop()
		poll.Sleep(ctx, restartAfter)
	}
	return nil
}

func (m *Machine) witnessConfig() string {
	text := fmt.Sprintf("bind = [\"0.0.0.0\"]\ndir = %q\njoin = %q\n", filepath.Dir(m.Sentinel.file()), m.group.servers()[0].at(sentinelPort))
	if m.group.Spec.Password != "" {
		text += fmt.Sprintf("password-file = %q\n", PasswordFile)
	} else {
		text += "protected-mode = false\n"
	}
	return text + fmt.Sprintf("[raft]\nid = %q\nadvertise = %q\n", witnessID, m.at(RaftPort))
}

func writeIfMissing(file, text string) error {
	if exists(file) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return conf.WriteAtomic(file, []byte(text), 0o600)
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}
