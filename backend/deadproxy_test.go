package backend_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// remote is a connection from another address than the node's, which the node takes for another machine.
type remote struct {
	*testkit.Raw
	tcp *net.TCPConn
}

// dialRemote connects as a link with the given ID, or as a direct client if that is empty.
func dialRemote(t *testing.T, p *process, linkID string) remote {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}, KeepAlive: -1}
	conn, err := dialer.Dial("tcp", p.addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	r := remote{testkit.NewRaw(t, conn), conn.(*net.TCPConn)}
	if linkID != "" {
		r.Do(protocol.HelloArgs(true, false)...)
		r.Request(protocol.LinkArgs(linkID, false)...)
		r.Through(":4096\r\n")
	}
	return r
}

// die makes the kernel drop all packets for the connection, unacknowledged.
func (r remote) die() {
	raw, err := r.tcp.SyscallConn()
	if err != nil {
		r.T.Fatal(err)
	}
	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	_ = raw.Control(func(fd uintptr) {
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll)
	})
	if err != nil {
		r.T.Fatal(err)
	}
}

// Of several peers at one address, only the proxies that acknowledge nothing lose their connections.
func TestDeadProxyTakesNothing(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	m := begin(t, t.TempDir())
	m.group("", strings.Join(append(protocol.DeclareArgs()[1:], protocol.DownAfterArg(time.Second)), " "))
	m.group("", "PROBE g 0 0 0")
	m.must("XGROUP CREATE stream group $ MKSTREAM")
	m.must("SETRANGE large 16000000 x")

	frozen := dialRemote(t, m, protocol.LinkID("f", "1"))
	frozen.Inline("GET large") // fills its window
	direct := dialRemote(t, m, "")
	direct.Inline("BLPOP direct 0")
	direct.die()
	live := dialRemote(t, m, protocol.LinkID("a", "1"))
	live.Inline("BLPOP live 0")

	requests := []string{
		"BLPOP list 0", "BRPOP list 0", "BLMOVE list to LEFT LEFT 0", "BRPOPLPUSH list to 0", "BLMPOP 0 1 list LEFT",
		"BZPOPMIN zset 0", "BZPOPMAX zset 0", "BZMPOP 0 1 zset MIN",
		"XREAD BLOCK 0 STREAMS stream $", "XREADGROUP GROUP group c BLOCK 0 STREAMS stream >",
	}
	var dead []remote
	for i, request := range requests {
		for _, id := range []string{protocol.LinkID("d", fmt.Sprint(i)), fmt.Sprint("0", i)} { // the second as in 0.2.0
			dead = append(dead, dialRemote(t, m, id))
			dead[len(dead)-1].Inline(request)
		}
	}
	m.blocked(2 + len(dead))
	busy := dialRemote(t, m, protocol.LinkID("b", "1"))
	busy.Inline("SUBSCRIBE news")
	busy.Through("news")
	for _, r := range append(dead, busy) {
		r.die()
	}
	m.must("PUBLISH news unacknowledged")

	m.blocked(2)
	testkit.AwaitReply(t, m.addr(), "0", "PUBLISH news again")
	m.must("RPUSH list job")
	m.must("ZADD zset 1 job")
	m.must("XADD stream * job 1")
	if list, zset, taken := m.must("LLEN list").Int, m.must("ZCARD zset").Int, m.must("XPENDING stream group").Elems[0].Int; list != 1 || zset != 1 || taken != 0 {
		t.Errorf("the list has %d jobs, the sorted set %d, and %d entries of the stream are taken", list, zset, taken)
	}
	m.must("RPUSH live job")
	live.Through("job")
	frozen.Inline("ECHO awake")
	for !strings.Contains(frozen.Reply(), "awake") { // fails the test if the link has ended
	}
}
