package reload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// Ask tells the node, sentinel or proxy with process id pid to reload, and waits for the outcome. If
// the process has no reload socket, as in earlier releases, Ask sends SIGHUP instead and returns false
// for confirmed. An error that is a Note does not mean a failure.
func Ask(ctx context.Context, pid int) (confirmed bool, err error) {
	conn := dial(pid)
	if conn == nil {
		if err := checkComponent(pid); err != nil {
			return false, err
		}
		conn = dial(childrenOf(pid)...) // a proxy of an earlier release has no reload socket, but a newer child process that took over from it does
	}
	if conn == nil {
		return false, syscall.Kill(pid, syscall.SIGHUP)
	}
	err = awaitOutcome(ctx, conn)
	return err == nil, err
}

// awaitOutcome reads the outcome of the reload that connecting has requested, and closes conn.
func awaitOutcome(ctx context.Context, conn net.Conn) error {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var a answer
	switch err := json.NewDecoder(conn).Decode(&a); {
	case err != nil && ctx.Err() != nil:
		return errors.New("stopped waiting for the process, which has reported no outcome yet; the reload may still finish: see the component's log")
	case err != nil:
		return errors.New("the process exited during the reload: see its log")
	case a.Error != "":
		return errors.New(a.Error)
	case a.Note != "":
		return a.Overridden.After(a.Note)
	}
	return a.Overridden.After(nil)
}

// dial connects to the reload socket of the first process in pids that has one. It returns nil if none
// has.
func dial(pids ...int) *net.UnixConn {
	for _, pid := range pids {
		conn, err := net.DialUnix("unix", nil, socketOf(pid))
		if err != nil {
			continue
		}
		if peer, err := peerOf(conn); err == nil && int(peer.Pid) == pid { // verify the owner: any process can bind this socket name
			return conn
		}
		conn.Close()
	}
	return nil
}

// checkComponent returns an error unless process pid is a node, sentinel or proxy. It keeps Ask from
// sending SIGHUP to other programs, most of which the signal would terminate.
func checkComponent(pid int) error {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err != nil {
		return errors.New("no such process")
	}
	if args := strings.Split(string(line), "\x00"); len(args) < 2 || !slices.Contains([]string{"node", "sentinel", "proxy"}, args[1]) {
		return errors.New("it is not a node, sentinel or proxy: check the process id")
	}
	return nil
}

func childrenOf(parent int) (children []int) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		status, _ := os.ReadFile("/proc/" + e.Name() + "/status")
		if strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", parent)) {
			children = append(children, pid)
		}
	}
	return children
}
