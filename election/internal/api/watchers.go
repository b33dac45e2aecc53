package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/version"
	"net"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/acl"
	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
	"holdfast/election/internal/roster"
)

// watchers holds, for each group, the HOLDFAST WATCH connections of live proxies. Every proxy of the group keeps such
// a connection to every sentinel.
type watchers struct {
	mu      sync.Mutex
	byGroup map[string]map[*watcher]bool
	lists   map[string]roster.List // caches the result of Server.LiveProxies
	running runningProxies
}

// watcher is the sender of HOLDFAST WATCH.
type watcher struct {
	group.Proxy // zero for a tool, such as `holdfast status`
	group       string
	user        *acl.User
	missed      chan uint64  // the epoch of a master that a proxy has reported
	alerted     time.Time    // when missed last got one; watchers.mu guards it
	unanswered  atomic.Int32 // intervals since the proxy last wrote
	stopping    bool         // the proxy has sent QUIT; only the reading goroutine uses it
	backBy      time.Time    // when a proxy that has closed this connection must have opened another; runningProxies.mu guards it
}

var (
	infoWord = regexp.MustCompile(`^[\w.:%+\[\]-]{1,100}$`) // may stand in a list of INFO without changing its structure
	proxyID  = regexp.MustCompile(`^\w{1,40}$`)             // differs from the IDs of tokens, and from those that describeWatcher makes
)

const (
	maxDescription = 16 << 10 // limits the JSON with which a proxy describes itself and its settings
	maxMember      = 1200     // limits the part of it that raft replicates
)

// describeWatcher describes the sender of HOLDFAST WATCH by the arguments after the group's name.
func (c *conn) describeWatcher(args []string) (group.Proxy, error) {
	p := group.Proxy{Version: protocol.SilentVersion, Addr: c.remoteHost(), Plain: c.tcp != nil && !netio.TLSStateOf(c.nc).HandshakeComplete}
	named := len(args) >= 2 && infoWord.MatchString(args[0]) && infoWord.MatchString(args[1])
	if named {
		p.Version, p.Addr = args[0], args[1]
	}
	switch {
	case len(args) == 3:
		if len(args[2]) > maxDescription || json.Unmarshal([]byte(args[2]), &p.ProxyMember) != nil ||
			!proxyID.MatchString(p.ID) || len(p.Zone+p.Machine) > maxMember {
			return p, errors.New("ERR invalid description of a proxy: expected a short JSON object whose id is one word")
		}
	case len(args) == 0 && c.knowsVersions, c.bearer.Token != "":
		return group.Proxy{}, nil
	case named:
		p.ID, p.Unnamed = p.Addr+" from "+c.remoteHost(), true
	default:
		p.ID, p.Unnamed = fmt.Sprint("connection ", c.id), true
	}
	return p, nil
}

// asBearer replaces what a token's proxy could use to pose as another one, or as an old one.
func (c *conn) asBearer(p group.Proxy, g *group.Group) group.Proxy {
	if c.bearer.Token == "" || p.ID == "" {
		return p
	}
	_, port, _ := net.SplitHostPort(p.Addr)
	p.ID = c.bearer.ProxyID()
	p.Token, p.Addr, p.Machine = c.bearer.Token, net.JoinHostPort(c.remoteHost(), port), ""
	p.Sidecar = p.Sidecar || g.HasToken(p.Token) && g.Tokens[protocol.TokenName(p.Token)].Reusable
	if version.Compare("go"+p.Version, "go"+protocol.CapRelease030) < 0 {
		p.Version = protocol.CapRelease030
	}
	return p
}

func (c *conn) remoteHost() string {
	host, _, _ := net.SplitHostPort(c.nc.RemoteAddr().String())
	return cmp.Or(host, "localhost") // a Unix socket has none
}

// Write takes whatever the proxy sends as a sign of life. A QUIT that is split and overlooked only costs reconnectWait.
func (w *watcher) Write(b []byte) (int, error) {
	w.unanswered.Store(0)
	w.stopping = w.stopping || bytes.Contains(b, []byte("QUIT"))
	return len(b), nil
}

// maxSilence is for how many of watchInterval a live proxy may leave the topology unanswered. The connection of a host
// that has lost power stays open for many minutes.
const maxSilence = 3

// tick counts an interval, and reports whether the proxy is live. Up to 0.2.0 only its host's kernel answers.
func (w *watcher) tick(socket *net.TCPConn) (live bool) {
	if !w.Unnamed {
		return w.unanswered.Add(1) <= maxSilence
	}
	if live = true; socket == nil {
		return live
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // it fails only if the connection has ended
			info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
			live = err != nil || info.Retransmits == 0 || time.Duration(info.Last_ack_recv)*time.Millisecond <= maxSilence*watchInterval
		})
	}
	return live
}

// set adds or removes a connection. It ignores tools.
func (ws *watchers) set(name string, w *watcher, live bool) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if w.ID == "" || ws.byGroup[name][w] == live {
		return
	}
	if ws.byGroup == nil {
		ws.byGroup, ws.lists = map[string]map[*watcher]bool{}, map[string]roster.List{}
	}
	if ws.byGroup[name] == nil {
		ws.byGroup[name] = map[*watcher]bool{}
	}
	if delete(ws.lists, name); live {
		ws.byGroup[name][w] = true
	} else if delete(ws.byGroup[name], w); len(ws.byGroup[name]) == 0 {
		delete(ws.byGroup, name)
	}
}

// LiveProxies returns the proxies of the named group that this sentinel hears.
func (s *Server) LiveProxies(name string) roster.List {
	ws := &s.watchers
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.lists[name] == nil && ws.byGroup[name] != nil {
		var all roster.List
		for w := range ws.byGroup[name] {
			all = append(all, w.Proxy)
		}
		ws.lists[name] = roster.Bounded(all)
	}
	return ws.lists[name]
}

// knowsOtherProxy reports whether w's group has another proxy: one that this sentinel hears, or one in the committed
// records. A proxy that is gone counts until it is forgotten, because it may return while w is cut off. A record with
// w's own address is that of its predecessor.
func (s *Server) knowsOtherProxy(w *watcher) bool {
	if g := s.Machine.State().Groups[w.group]; g != nil {
		for id, p := range g.Proxies {
			if id != w.ID && p.Addr != w.Addr {
				return true
			}
		}
	}
	return slices.ContainsFunc(s.LiveProxies(w.group), func(p group.Proxy) bool { return p.ID != w.ID })
}

// reportUsers adds a notice for each group of which a proxy has an administrator's rights here.
func (w *watchers) reportUsers(cs *protocol.Conditions) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, proxies := range w.byGroup {
		advice := ""
		for p := range proxies {
			advice = max(advice, p.user.ProxyAdvice("sentinel-user"))
		}
		if advice != "" {
			*cs = append(*cs, protocol.Condition{Kind: "proxy-user", Group: name, Text: advice + ", and +holdfast|float if it has floating-address"})
		}
	}
}
