package deploy

import (
	"context"

	"holdfast/cmd/internal/sim/kernel"
)

// process is a simulated process that can be sent SIGTERM.
type process struct {
	*kernel.Process
	signals chan struct{}
}

// startProcess runs main with a context that terminate cancels. The process does that itself, so that whatever waits
// for the context runs there, and not in the sender.
func startProcess(m *kernel.Machine, name string, main func(context.Context)) process {
	signals := make(chan struct{}, 1)
	return process{m.Start(name, func() {
		ctx, cancel := context.WithCancel(context.Background())
		go func() {
			<-signals
			cancel()
		}()
		main(ctx)
	}), signals}
}

// endedProcess stands for one that has not been started yet.
func endedProcess(m *kernel.Machine) process {
	p := m.Start("none", func() {})
	<-p.Done()
	return process{Process: p}
}

func (p process) terminate() {
	select {
	case p.signals <- struct{}{}:
	default:
	}
}

func (p process) running() bool {
	select {
	case <-p.Done():
		return false
	default:
		return true
	}
}
