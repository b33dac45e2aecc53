package addressagent

import (
	"encoding/binary"
	"net"
	"net/netip"

	"golang.org/x/sys/unix"

	"holdfast/election/topology"
)

const answerBuffer = 8 << 20 // holds the answers to a whole round

// listenForAnswers returns a socket that gets the headers of the segments for addr. Its filter leaves out those with PSH,
// which are the requests to the proxy.
func listenForAnswers(addr netip.Addr) (*net.IPConn, error) {
	conn, err := net.ListenIP("ip:6", &net.IPAddr{IP: addr.AsSlice()})
	if err != nil {
		return nil, err
	}
	filter := []unix.SockFilter{
		{Code: unix.BPF_LDX | unix.BPF_B | unix.BPF_MSH}, // skips the IP header
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_IND, K: flagsAt},
		{Code: unix.BPF_JMP | unix.BPF_JSET, K: psh, Jt: 1},
		{Code: unix.BPF_RET, K: maxHeaders},
		{Code: unix.BPF_RET},
	}
	if addr.Is6() { // the socket gets no IP header
		filter = filter[1:]
	}
	// Without these options, more answers are lost and asked for again.
	_ = conn.SetReadBuffer(answerBuffer)
	raw, _ := conn.SyscallConn()
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, answerBuffer)
		_ = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})
	})
	return conn, nil
}

// readAnswers reads until all clients have answered, or until conn's deadline.
func readAnswers(conn *net.IPConn, clients []topology.FloatingClient) (gone, open []topology.FloatingClient) {
	awaited := make(map[topology.FloatingClient]bool, len(clients))
	for _, c := range clients {
		awaited[c] = true
	}
	for h := make([]byte, maxHeaders); len(awaited) > 0; {
		n, host, err := conn.ReadFromIP(h)
		if err != nil {
			break
		}
		c := topology.FloatingClient{From: netip.AddrPortFrom(fromIP(host.IP), binary.BigEndian.Uint16(h)), Port: binary.BigEndian.Uint16(h[2:])}
		switch {
		case n < headerSize || !awaited[c]:
		case h[flagsAt]&(syn|rst) == 0:
			open = append(open, c)
			delete(awaited, c)
		case binary.BigEndian.Uint32(h[4:]) != bareAckNumber:
			gone = append(gone, c)
			delete(awaited, c)
		}
	}
	return gone, open
}
