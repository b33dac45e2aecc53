package serve

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"

	"holdfast/cmd/internal/addressagent"
	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// agentEnv lists the variables that the address agent and its hook inherit. Any other might be a credential.
var agentEnv = []string{"PATH", "HOME", "USER", "LANG", "TZ", "TMPDIR"}

// agent supervises the address agent. Its methods are safe for concurrent use.
type agent struct {
	socket string // every proxy gets the name, because a reload may add the floating address

	mu  sync.Mutex
	end func() // stops the process; nil unless it was started
}

// start runs the agent until stop is called. It does nothing if cfg has no floating address, or the agent runs.
func (a *agent) start(cfg *conf.ProxyConfig, command func(...string) *exec.Cmd, out *os.File) (started bool, _ error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if cfg.FloatingAddress == "" || a.end != nil {
		return false, nil
	}
	socket, err := addressagent.Listen(a.socket)
	if err != nil {
		return false, fmt.Errorf("opening the socket of the address agent: %w", err)
	}
	service := supervise.NewService("address agent", 0, out)
	start := func() error {
		cmd := command(addressagent.Command, cfg.FloatingAddress, cfg.FloatingAddressHook)
		cmd.ExtraFiles = []*os.File{socket}
		cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
			name, _, _ := strings.Cut(v, "=")
			return !slices.Contains(agentEnv, name)
		})
		return service.Start(cmd)
	}
	if err := start(); err != nil {
		socket.Close()
		return false, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var keeper sync.WaitGroup
	keeper.Go(func() {
		service.KeepRunning(ctx, supervise.Restart{After: restartAfter, Urgent: func() bool { return true }, Exited: func() {}, Start: start})
	})
	a.end = func() {
		cancel()
		keeper.Wait()
		service.Stop(stopWait)
		socket.Close()
	}
	return true, nil
}

func (a *agent) runs() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.end != nil
}

func (a *agent) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.end != nil {
		a.end()
		a.end = nil
	}
}
