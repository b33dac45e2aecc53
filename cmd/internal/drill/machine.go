package drill

import (
	"cmp"
	"errors"

	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/up"
	"holdfast/conf"
)

// Machine describes the machine of `holdfast serve` on which a drill runs.
type Machine struct {
	Group    string
	Endpoint string // the address of its proxy
}

// errElsewhere means that the process to signal belongs to another machine.
var errElsewhere = errors.New("a drill can signal only the processes of its own machine: run it there, or choose switchover")

// state lists the components of the machine's group as `holdfast up` would.
func (m *Machine) state(dir string) (*up.State, error) {
	nodes, errNodes := processes(dir, conf.Node)
	sentinels, errSentinels := processes(dir, conf.Sentinel)
	return &up.State{Proxies: []up.Process{{Addr: m.Endpoint}}, Nodes: nodes, Sentinels: sentinels}, cmp.Or(errNodes, errSentinels)
}

func processes(dir string, kind conf.Part) (all []up.Process, _ error) {
	components, err := serve.Components(dir, kind)
	for addr, pid := range components {
		all = append(all, up.Process{Addr: addr, PID: pid})
	}
	return all, err
}
