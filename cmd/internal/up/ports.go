package up

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"holdfast/conf"
)

// Port is a port that a component needs, and the flag of `holdfast up` that changes it.
type Port struct {
	Number  int
	Flag    string
	Movable bool // the component may use another port, which it announces to its peers
}

// controlOffset is the distance from a node's port to its control port.
const controlOffset = 10000

// connectionWait is how long `holdfast up` waits for a port that happens to be the source port of some
// outgoing TCP connection. Linux normally assigns source ports from 32768 upward. No process can
// listen on such a port while the connection exists, or for a minute afterward.
const connectionWait = 75 * time.Second

// checkPorts returns an error if a planned port is outside 1 to 65535 or is assigned twice.
func checkPorts(parts []Part) error {
	owner := make(map[int]string)
	for _, part := range parts {
		for _, port := range part.Ports {
			if port.Number < 1 || port.Number > 65535 {
				return fmt.Errorf("%s would need port %d, which does not exist; choose a lower %s", part.Name, port.Number, port.Flag)
			}
			if other, taken := owner[port.Number]; taken {
				return fmt.Errorf("%s and %s would share port %d; choose another %s", other, part.Name, port.Number, port.Flag)
			}
			owner[port.Number] = part.Name
		}
	}
	return nil
}

// awaitFree waits until the components' ports are free. The wait argument is the time limit if another
// process listens on a port. If only an outgoing connection uses the port, the limit is at least
// connectionWait.
func awaitFree(ctx context.Context, parts []Part, wait time.Duration, out io.Writer) error {
	told := false
	for began := time.Now(); ; {
		t := firstTaken(parts)
		if t == nil {
			return nil
		}
		limit := wait
		if t.usedByConnection {
			limit = max(wait, connectionWait)
		}
		if time.Since(began) >= limit {
			return t
		}
		if t.usedByConnection && !told {
			fmt.Fprintf(out, "waiting for port %d: an outgoing connection on this machine is using it; ports below 32768 avoid this\n", t.Number)
			told = true
		}
		select {
		case <-ctx.Done():
			return t
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// takenPort is a port that a component cannot use.
type takenPort struct {
	Port
	part             Part
	err              error
	usedByConnection bool // nobody listens there; a connection has it as its local port
}

func (t *takenPort) Error() string {
	trouble := "cannot be used"
	if errors.Is(t.err, syscall.EADDRINUSE) {
		trouble = "is already in use"
	}
	return fmt.Sprintf("port %d, which %s %s needs, %s: %v; stop what uses it, choose another %s, or move all ports of the group, for example with --port-offset 100",
		t.Number, t.part.Kind, t.part.Name, trouble, t.err, t.Flag)
}

// firstTaken returns the first planned port that is already in use, or nil. It skips the ports for
// which a component can choose another number (Port.Movable).
func firstTaken(parts []Part) *takenPort {
	for _, part := range parts {
		for _, port := range part.Ports {
			if port.Movable {
				continue
			}
			if err := canListen(port.Number); err != nil {
				return &takenPort{Port: port, part: part, err: err, usedByConnection: errors.Is(err, syscall.EADDRINUSE) && !isListening(port.Number)}
			}
		}
	}
	return nil
}

func canListen(port int) error {
	ln, err := net.Listen("tcp", local(port))
	if err != nil {
		return err
	}
	return ln.Close()
}

// isListening reports whether a process listens on a port.
func isListening(port int) bool {
	c, err := net.DialTimeout("tcp", local(port), time.Second)
	if err == nil {
		c.Close()
	}
	return !errors.Is(err, syscall.ECONNREFUSED)
}

// controlPort chooses another control port for a node if the default one is taken. The
// sentinels learn it from the node.
func controlPort(p *Part) (flag []string) {
	if p.Kind != conf.Node || slices.Contains(p.Args, "--control-port") {
		return nil
	}
	if canListen(p.Ports[1].Number) == nil {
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
