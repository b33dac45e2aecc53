package addressagent

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"holdfast/election/topology"
)

// SocketEnv is the environment variable in which a proxy gets the name of its agent's socket.
const SocketEnv = "HOLDFAST_ADDRESS_AGENT"

// A connection carries one request and its reply, as JSON. After a reload the proxy may be of a later release than
// the agent, so the messages may only gain fields.
type (
	request struct {
		Call    string
		Addr    netip.Addr
		Port    uint16                    `json:",omitempty"`
		Clients []netip.AddrPort          `json:",omitempty"`
		Round   []topology.FloatingClient `json:",omitempty"`
		Again   bool                      `json:",omitempty"`
		InDoubt bool                      `json:",omitempty"`
	}
	reply struct {
		Error          string                    `json:",omitempty"`
		Holds          bool                      `json:",omitempty"`
		Own, Answering []string                  `json:",omitempty"`
		Gone, Open     []topology.FloatingClient `json:",omitempty"`
	}
)

const (
	maxMessage  = 1 << 20
	callTimeout = 5 * time.Second
)

// Listen returns the socket for Run. The supervisor keeps it open, so that calls wait while the agent restarts. Nobody can
// guess its name and take it first, and it is abstract, so it needs no disk.
func Listen() (name string, socket *os.File, _ error) {
	name = "@holdfast/address/" + rand.Text()
	ln, err := net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: name})
	if err == nil {
		defer ln.Close()
		socket, err = ln.File()
	}
	return name, socket, err
}

// checkPeer refuses a process of another user, because an abstract socket has no permissions.
func checkPeer(conn net.Conn) error {
	raw, err := conn.(syscall.Conn).SyscallConn()
	if err != nil {
		return err
	}
	var peer *syscall.Ucred
	closed := raw.Control(func(fd uintptr) {
		peer, err = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	})
	if err = errors.Join(closed, err); err == nil && int(peer.Uid) != os.Geteuid() {
		return fmt.Errorf("the other end of the socket belongs to user %d", peer.Uid)
	}
	return err
}
