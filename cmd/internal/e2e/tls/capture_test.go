package tls

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/testkit"
)

// flow is one direction of a TCP connection.
type flow struct {
	port  uint16 // the server's, if it is one of the group's
	whole bool   // the capture has its beginning
	data  []byte
}

// capture returns the TCP traffic on the loopback interface during event, except that of the admin port.
func capture(t *testing.T, event func()) map[string]*flow {
	ip := binary.NativeEndian.Uint16([]byte{0x08, 0x00})
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, int(ip))
	testkit.Require(t, "netns", err)
	defer unix.Close(fd)
	unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 64<<20)
	unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Usec: 20000})
	flows, done := map[string]*flow{}, make(chan struct{})
	var over atomic.Bool
	go func() {
		defer close(done)
		for packet := make([]byte, 1<<17); !over.Load(); {
			if n, _ := unix.Read(fd, packet); n >= 40 && packet[9] == unix.IPPROTO_TCP {
				record(flows, packet[12:20], packet[int(packet[0]&15)*4:n])
			}
		}
	}()
	func() {
		defer func() { over.Store(true); <-done }()
		event()
	}()
	if stats, err := unix.GetsockoptTpacketStats(fd, unix.SOL_PACKET, unix.PACKET_STATISTICS); err != nil || stats.Drops > 0 {
		t.Fatalf("the capture is incomplete: %v, %v", stats, err)
	}
	return flows
}

func record(flows map[string]*flow, hosts, segment []byte) {
	port := min(binary.BigEndian.Uint16(segment), binary.BigEndian.Uint16(segment[2:])) // clients' ports are higher
	if port == 9121 {
		return
	}
	key := string(hosts) + string(segment[:4])
	if syn := segment[13]&2 != 0; syn || flows[key] == nil {
		if flows[key] != nil { // the client's port is used again
			flows[key+string(segment[4:8])] = flows[key]
		}
		flows[key] = &flow{port: port, whole: syn}
	}
	flows[key].data = append(flows[key].data, segment[int(segment[12]>>4)*4:]...)
}

// plainTexts are parts of data, logins, RESP, the control protocol, the raft login and raft.
var plainTexts = []string{marker, password, "\r\n$4\r\n", "HOLDFAST", `"nonce"`, "LeaderCommitIndex"}

// inspect returns the plain texts in flows, and the ports with connections that began with and without TLS.
func inspect(flows map[string]*flow) (texts []string, secured, plain []uint16) {
	for _, f := range flows {
		for _, text := range plainTexts {
			if bytes.Contains(f.data, []byte(text)) {
				texts = append(texts, text)
			}
		}
		if f.whole && bytes.HasPrefix(f.data, []byte{22, 3}) {
			secured = append(secured, f.port)
		} else if f.whole && len(f.data) > 0 {
			plain = append(plain, f.port)
		}
	}
	slices.Sort(texts)
	slices.Sort(secured)
	slices.Sort(plain)
	return slices.Compact(texts), slices.Compact(secured), slices.Compact(plain)
}
