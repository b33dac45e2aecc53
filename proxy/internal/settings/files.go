package settings

import (
	"fmt"
	"log/slog"
	"os"
	"syscall"

	"holdfast/backend/netio"
)

// A client needs one file descriptor, and a second one while it has a dedicated connection. The event loops terminate
// if accept finds no free descriptor, so the proxy limits both kinds of connection. Clients have priority: if the open
// file limit does not allow two descriptors per client, fewer dedicated connections are allowed.

const (
	// fewDedicated is the number of file descriptors that the proxy reserves for node
	// connections that serve a single client, unless dedicated-max is set.
	fewDedicated = 1000
	// otherFiles is the number of descriptors reserved for listeners, logs, shared node connections
	// and the event loops.
	otherFiles = 256
)

// fitClients raises the open file limit to cover maxclients clients and their own connections to
// nodes. It stores how many of each the resulting limit allows in c.ClientLimit and c.DedicatedLimit.
func (c *Config) fitClients(log *slog.Logger) error {
	most := c.MaxClients
	if most <= 0 {
		return nil
	}
	dedicated := fewDedicated
	if c.DedicatedMax > 0 {
		dedicated = loopCount(&c.ProxyConfig) * c.DedicatedMax
	} else if most > dedicated {
		// Try to raise the open file limit to two descriptors per client. A failure does not reduce
		// maxclients, so it is not logged.
		_, _ = netio.FitFileLimit(most, most+otherFiles, slog.New(slog.DiscardHandler))
	}
	fit, err := netio.FitFileLimit(most, dedicated, log)
	if err != nil {
		return err
	}
	c.ClientLimit = int64(fit)
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) == nil {
		c.DedicatedLimit = max(1, int64(min(limit.Cur, 1<<30))-c.ClientLimit-otherFiles)
	}
	return nil
}

// localPorts returns how many ports the machine has for its connections to one address.
func localPorts() int64 {
	const dynamicPorts = 16_384 // the range of RFC 6335, which macOS uses
	var first, last int64
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if _, err := fmt.Sscan(string(text), &first, &last); err != nil {
		return dynamicPorts
	}
	return last - first + 1
}
