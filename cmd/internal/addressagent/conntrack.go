package addressagent

import (
	"net/netip"
	"os"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"holdfast/election/topology"
)

// trackAsClosed tells this machine's connection tracking that the clients' connections have just been closed. A stateful
// firewall has not seen their SYN, and would otherwise drop the segments that end them. This opens no port, because a
// SYN replaces such an entry and counts as new. A failure shows as clients that do not answer.
func trackAsClosed(addr netip.Addr, clients []topology.FloatingClient) {
	if _, err := os.Stat("/proc/sys/net/netfilter/nf_conntrack_max"); err != nil {
		return // nothing is tracked, and a request would load the module
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_NETFILTER)
	if err != nil {
		return
	}
	defer unix.Close(fd)
	for _, c := range clients {
		_, _ = unix.Write(fd, closedEntry(c.From, netip.AddrPortFrom(addr, c.Port)))
	}
}

// closedEntry returns a request that adds an entry, unless the connection has one. Package netlink cannot set its flags.
func closedEntry(client, server netip.AddrPort) []byte {
	const seconds, stateClose = 10, 8
	const flags = 0x04 | 0x08 // IP_CT_TCP_FLAG_CLOSE_INIT, and IP_CT_TCP_FLAG_BE_LIBERAL for any sequence number
	family, source, destination := uint8(unix.AF_INET), nl.CTA_IP_V4_SRC, nl.CTA_IP_V4_DST
	if server.Addr().Is6() {
		family, source, destination = unix.AF_INET6, nl.CTA_IP_V6_SRC, nl.CTA_IP_V6_DST
	}
	tuple := func(direction int, from, to netip.AddrPort) *nl.RtAttr {
		t := nl.NewRtAttr(unix.NLA_F_NESTED|direction, nil)
		hosts, ports := t.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_IP, nil), t.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_PROTO, nil)
		hosts.AddRtAttr(source, from.Addr().AsSlice())
		hosts.AddRtAttr(destination, to.Addr().AsSlice())
		ports.AddRtAttr(nl.CTA_PROTO_NUM, []byte{unix.IPPROTO_TCP})
		ports.AddRtAttr(nl.CTA_PROTO_SRC_PORT, nl.BEUint16Attr(from.Port()))
		ports.AddRtAttr(nl.CTA_PROTO_DST_PORT, nl.BEUint16Attr(to.Port()))
		return t
	}
	info := nl.NewRtAttr(unix.NLA_F_NESTED|nl.CTA_PROTOINFO, nil)
	tcp := info.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_PROTOINFO_TCP, nil)
	tcp.AddRtAttr(nl.CTA_PROTOINFO_TCP_STATE, []byte{stateClose})
	tcp.AddRtAttr(nl.CTA_PROTOINFO_TCP_FLAGS_ORIGINAL, []byte{flags, flags}) // value and mask
	tcp.AddRtAttr(nl.CTA_PROTOINFO_TCP_FLAGS_REPLY, []byte{flags, flags})
	req := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_CTNETLINK<<8|nl.IPCTNL_MSG_CT_NEW, unix.NLM_F_CREATE|unix.NLM_F_EXCL)
	req.Data = []nl.NetlinkRequestData{
		&nl.Nfgenmsg{NfgenFamily: family}, tuple(nl.CTA_TUPLE_ORIG, client, server), tuple(nl.CTA_TUPLE_REPLY, server, client),
		nl.NewRtAttr(nl.CTA_TIMEOUT, nl.BEUint32Attr(seconds)), info,
	}
	return req.Serialize()
}
