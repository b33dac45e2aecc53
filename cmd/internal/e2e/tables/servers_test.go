package tables

import (
	"bufio"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend"
	"holdfast/backend/netio/bufpool"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
	"holdfast/proxy"
)

// servers is a node, with or without a proxy, and its clients.
type servers struct {
	t         testing.TB
	endpoint  string
	withProxy bool
	admin     *conn // to the node
	clients   map[any]*conn
	stop      func() error

	mostClients int // that were connected at a time
}

// started keeps the closed servers reachable. Their timers do so for a while anyway, and the heap would otherwise shrink
// in the middle of a later measurement.
var started []any

func start(t testing.TB, withProxy bool) *servers {
	log, port := slog.New(slog.DiscardHandler), strconv.Itoa(freeport.Port(t))
	settings, err := conf.New[conf.NodeConfig]("--bind", "127.0.0.1", "--port", port, "--control-port", strconv.Itoa(freeport.Port(t)),
		"--dir", t.TempDir(), "--save", "", "--appendonly", "no", "--slowlog-log-slower-than", "-1")
	check(t, err)
	node, err := backend.New(settings, log)
	check(t, err)
	check(t, node.Start())
	started = append(started, node)
	s := &servers{t: t, endpoint: "127.0.0.1:" + port, withProxy: withProxy, clients: map[any]*conn{}, stop: node.Close}
	s.admin = s.dial()
	if withProxy {
		port := strconv.Itoa(freeport.Port(t))
		settings, err := conf.New[conf.ProxyConfig]("--bind", "127.0.0.1", "--port", port, "--master", s.endpoint)
		check(t, err)
		p, err := proxy.New(settings.Config(), log)
		check(t, err)
		check(t, p.Start())
		started = append(started, p)
		s.endpoint = "127.0.0.1:" + port
		s.stop = func() error { return errors.Join(p.Close(), node.Close()) }
	}
	return s
}

func (s *servers) close() {
	for _, c := range s.clients {
		c.Close()
	}
	s.admin.Close()
	check(s.t, s.stop())
}

// play applies a history to a table. A client's connection is closed when its last holding ends.
func (s *servers) play(table table, h history) {
	holdings := map[*conn]int{}
	for i, e := range h {
		if isPeak := !e.begins && h[i-1].begins; isPeak && table.blocks {
			s.awaitBlocked()
		}
		id := table.connectionOf(e.holding)
		if s.clients[id] == nil {
			s.clients[id] = s.dial()
			s.clients[id].do(table.login)
			s.mostClients = max(s.mostClients, len(s.clients))
		}
		c := s.clients[id]
		if e.begins {
			holdings[c]++
			s.enter(table, c, e.holding)
			continue
		}
		holdings[c]--
		if holdings[c] > 0 || table.outlivesClients {
			c.do(table.leave(table.namesOf(e.holding)))
		}
		if holdings[c] == 0 {
			c.Close()
			delete(s.clients, id)
		}
	}
	s.clients = maps.Collect(maps.All(s.clients)) // the old map would count as the servers' memory
	if table.blocks {
		s.awaitBlocked()
	}
}

// connectionOf identifies the connection that has a holding.
func (t table) connectionOf(h *holding) any {
	if t.leave == nil {
		return h
	}
	return h.client
}

// namesOf returns the names of a holding. It leaves out the shared ones if a name cannot belong to several clients.
func (t table) namesOf(h *holding) []string {
	if t.outlivesClients {
		return h.names[h.shared:]
	}
	return h.names
}

func (s *servers) enter(table table, c *conn, h *holding) {
	if table.blocks {
		c.send(table.enter(table.namesOf(h)))
	} else {
		c.do(table.enter(table.namesOf(h)))
	}
}

// awaitBlocked waits until the node has blocked all clients, and no others.
func (s *servers) awaitBlocked() {
	testkit.Eventually(s.t, "the clients are blocked", func() bool { return s.info("clients")["blocked_clients"] == len(s.clients) })
}

// info returns the fields of some sections of the node's INFO.
func (s *servers) info(sections string) map[string]int {
	fields := map[string]int{}
	for _, line := range s.admin.do("INFO " + sections) {
		name, value, _ := strings.Cut(line, ":")
		fields[name], _ = strconv.Atoi(value)
	}
	return fields
}

// content describes what a table holds. It is sorted, because the replies list names in no particular order.
func (s *servers) content(table table) string {
	lines, info := s.admin.do(table.content), s.info("clients memory stats")
	for _, name := range contentFields {
		lines = append(lines, fmt.Sprint(name, ":", info[name]))
	}
	if !s.withProxy { // whose subscribers may or may not share a connection
		lines = append(lines, s.admin.do("PUBLISH "+shared+" m\nSPUBLISH "+shared+" m")...)
	}
	slices.Sort(lines)
	return strings.Join(lines, " ")
}

// liveHeap returns the bytes on the heap, without garbage and without pooled buffers, whose total has a fixed limit.
func liveHeap() int {
	bufpool.Drain()
	runtime.GC()
	runtime.GC() // what a sync.Pool holds survives the first collection
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// conn is a client. Unlike a testkit.Raw, it leaves nothing on the heap once it is closed.
type conn struct {
	net.Conn
	t  testing.TB
	in *bufio.Reader
}

func (s *servers) dial() *conn {
	c, err := net.DialTimeout("tcp", s.endpoint, testkit.Timeout)
	check(s.t, err)
	return &conn{c, s.t, bufio.NewReaderSize(c, 512)}
}

func (c *conn) send(requests string) {
	check(c.t, c.SetDeadline(time.Now().Add(time.Minute)))
	_, err := c.Write([]byte(requests + "\n"))
	check(c.t, err)
}

// do sends requests, none of which may fail, and returns the lines that arrive until all are answered.
func (c *conn) do(requests string) (lines []string) {
	const last = "end-of-replies"
	c.send(requests + "\nPING " + last)
	for {
		line, err := c.in.ReadString('\n')
		check(c.t, err)
		line = strings.TrimSpace(line)
		switch {
		case line == last:
			return lines
		case strings.HasPrefix(line, "-"):
			c.t.Fatalf("%.100q: %s", requests, line)
		}
		lines = append(lines, line)
	}
}

func check(t testing.TB, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}
