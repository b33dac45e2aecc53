package up

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// port is a port that a component needs, and the flag of `holdfast up` that changes it.
type port struct {
	number  int
	flag    string
	movable bool // the component may use another port, which it announces to its peers
}

// controlOffset is the distance from a node's port to its control port.
const controlOffset = 10000

// checkPorts returns an error if a planned port is outside 1 to 65535 or is assigned twice.
func checkPorts(parts []Part) error {
	for _, part := range parts {
		for _, p := range part.ports {
			if p.number < 1 || p.number > 65535 {
				return fmt.Errorf("%s would need port %d, which does not exist; choose a lower %s", part.Name, p.number, p.flag)
			}
		}
	}
	return listeners(parts, true).CheckDistinct()
}

// listeners returns the addresses of the components, with or without those that are movable.
func listeners(parts []Part, movable bool) (all supervise.Listeners) {
	for _, part := range parts {
		for _, p := range part.ports {
			if movable || !p.movable {
				all = append(all, supervise.Listener{Owner: part.Kind.String() + " " + part.Name, Addr: local(p.number),
					Advice: "choose another " + p.flag + ", or move all ports of the group, for example with --port-offset 100"})
			}
		}
	}
	return all
}

// controlPort chooses another control port for a node if the default one is taken. The
// sentinels learn it from the node.
func controlPort(p *Part) (flag []string) {
	if p.Kind != conf.Node || slices.Contains(p.Args, "--control-port") {
		return nil
	}
	if (supervise.Listeners{{Addr: local(p.ports[1].number)}}).CheckFree() == nil {
		return nil
	}
	ln, err := net.Listen("tcp", local(0))
	if err != nil {
		return nil // the node will say why it cannot listen
	}
	defer ln.Close()
	return []string{"--control-port", strconv.Itoa(ln.Addr().(*net.TCPAddr).Port)}
}

// lostPort reports whether a component ended because another process took its port after it was found free.
func (r *running) lostPort() bool {
	words := r.logTail()
	return strings.Contains(words[strings.LastIndexByte(words, '\n')+1:], syscall.EADDRINUSE.Error())
}
