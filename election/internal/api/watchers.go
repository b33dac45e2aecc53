package api

import (
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/protocol"
	"holdfast/conf"
)

// watchers holds, for each group, the connections that subscribe to its topology with HOLDFAST WATCH. Every proxy
// of the group keeps such a connection to every sentinel.
type watchers struct {
	mu      sync.Mutex
	byGroup map[string]map[*conn]proxy
}

// proxy describes the sender of HOLDFAST WATCH. It is zero for a tool, such as `holdfast status`.
type proxy struct {
	version string
	addr    string // host:port; only the host if the proxy has not named itself
}

// infoWord matches what may stand in a list of INFO without changing its structure.
var infoWord = regexp.MustCompile(`^[\w.:%+\[\]-]{1,100}$`)

// watcher identifies the sender by the arguments after the group's name in HOLDFAST WATCH.
func (c *conn) watcher(args []string) proxy {
	switch {
	case len(args) == 2 && infoWord.MatchString(args[0]) && infoWord.MatchString(args[1]):
		return proxy{version: args[0], addr: args[1]}
	case len(args) == 0 && c.knowsVersions:
		return proxy{}
	}
	host, _, err := net.SplitHostPort(c.nc.RemoteAddr().String())
	if err != nil { // a Unix socket
		host = "localhost"
	}
	return proxy{version: protocol.SilentVersion, addr: host}
}

// maxSilence is how long a proxy's host may leave the topology unacknowledged before INFO omits the proxy. The
// connection of a host that has lost power stays open for many minutes.
const maxSilence = 3 * watchInterval

// unlessSilent returns p, or the zero proxy if the host at the other end of socket has stopped acknowledging.
func (p proxy) unlessSilent(socket *net.TCPConn) proxy {
	if socket == nil {
		return p
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // it fails only if the connection has ended
			info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
			if err == nil && info.Retransmits > 0 && time.Duration(info.Last_ack_recv)*time.Millisecond > maxSilence {
				p = proxy{}
			}
		})
	}
	return p
}

// add records a connection, or replaces its description.
func (w *watchers) add(group string, c *conn, p proxy) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byGroup == nil {
		w.byGroup = map[string]map[*conn]proxy{}
	}
	if w.byGroup[group] == nil {
		w.byGroup[group] = map[*conn]proxy{}
	}
	w.byGroup[group][c] = p
}

func (w *watchers) remove(group string, c *conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if delete(w.byGroup[group], c); len(w.byGroup[group]) == 0 {
		delete(w.byGroup, group)
	}
}

func (w *watchers) count(group string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.byGroup[group])
}

// OtherProxies returns the versions of the group's proxies that run another one than this sentinel, by
// "proxy host:port".
func (s *Server) OtherProxies(group string) map[string]string {
	versions := map[string]string{}
	s.watchers.mu.Lock()
	defer s.watchers.mu.Unlock()
	for _, p := range s.watchers.byGroup[group] {
		if p.version != "" && p.version != conf.Version {
			versions["proxy "+p.addr] = p.version
		}
	}
	return versions
}

// maxNamedProxies limits the addresses in a line of INFO. Every proxy may poll that line, so without a limit the
// traffic would grow with the square of their number.
const maxNamedProxies = 16

// describe returns a line of INFO for each version that proxies of the group run. It counts addresses and not
// connections, because a proxy may know this sentinel under two names.
func (w *watchers) describe(group string) (lines []string) {
	byVersion := map[string][]string{}
	w.mu.Lock()
	for _, p := range w.byGroup[group] {
		if p.version != "" {
			byVersion[p.version] = append(byVersion[p.version], p.addr)
		}
	}
	w.mu.Unlock()
	for _, version := range slices.Sorted(maps.Keys(byVersion)) {
		addrs := slices.Compact(slices.Sorted(slices.Values(byVersion[version])))
		named := strings.Join(addrs[:min(len(addrs), maxNamedProxies)], " ")
		lines = append(lines, fmt.Sprintf("name=%s,version=%s,count=%d,addrs=%s", group, version, len(addrs), named))
	}
	return lines
}
