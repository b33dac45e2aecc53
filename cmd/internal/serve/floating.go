package serve

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"

	"holdfast/cmd/internal/addressagent"
	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// MachineEnv is the environment variable in which a proxy gets the raft ID of its machine.
const MachineEnv = "HOLDFAST_MACHINE"

// The proxy's directives that also concern the supervisor.
const (
	floatingKey = "floating-address"
	hookKey     = "floating-address-hook"
)

func (o *options) floating() net.IP { return net.ParseIP(o.settings.Value(conf.Proxy, floatingKey)) }
func (o *options) hook() string     { return o.settings.Value(conf.Proxy, hookKey) }

// checkFloating refuses the floating address as the host of a machine.
func (o *options) checkFloating() error {
	floating := o.floating()
	for _, host := range slices.Concat(o.peers, o.join, []string{o.address, o.outer}) {
		if floating.IsGlobalUnicast() && floating.Equal(net.ParseIP(host)) {
			return fmt.Errorf("%s %s is also in peers, join or address: name each machine by its own address, and let an unused one float", floatingKey, host)
		}
	}
	return nil
}

// agentEnv lists the variables that the address agent and its hook inherit. Any other might be a credential.
var agentEnv = []string{"PATH", "HOME", "USER", "LANG", "TZ", "TMPDIR", "JOURNAL_STREAM"}

// agent is the address agent as a child of the supervisor.
type agent struct {
	socket string
	stop   func() // may be called twice
}

// startAgent runs the command, and restarts it until the agent is stopped.
func startAgent(command func() *exec.Cmd, out io.Writer) (*agent, error) {
	name, socket, err := addressagent.Listen()
	if err != nil {
		return nil, fmt.Errorf("opening the socket of the address agent: %w", err)
	}
	service := supervise.NewService("address agent", 0, out)
	start := func() error {
		cmd := command()
		cmd.ExtraFiles = []*os.File{socket}
		cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
			name, _, _ := strings.Cut(v, "=")
			return !slices.Contains(agentEnv, name)
		})
		return service.Start(cmd)
	}
	if err := start(); err != nil {
		socket.Close()
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var keeper sync.WaitGroup
	keeper.Go(func() {
		service.KeepRunning(ctx, supervise.Restart{After: restartAfter, Urgent: true, Exited: func() {}, Start: start})
	})
	return &agent{name, func() {
		cancel()
		keeper.Wait()
		service.Stop(stopWait)
		socket.Close()
	}}, nil
}
