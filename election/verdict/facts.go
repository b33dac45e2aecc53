package verdict

import (
	"errors"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
)

// Facts holds the replies of a group's components.
type Facts struct {
	Group     string
	Now       time.Time          // when the replies arrived, in the time zone for display
	Version   string             // the caller's own version of Holdfast
	Topology  *topology.Topology // nil if no sentinel has reported one
	Nodes     []Node             // a node of Topology that is not listed counts as silent
	Sentinels []Sentinel         // one may be listed under several addresses
	Proxies   []Proxy
	IPs       map[string][]string // of the host names that the caller has resolved

	OtherTimings map[string]protocol.Timings // of the proxies outside Proxies, by name; nil for one that has not told them
}

// Node is the reply of a node to INFO.
type Node struct {
	Addr string
	Err  error // why there is no reply
	Info resp.Info
}

// Sentinel holds the replies of a sentinel to INFO and to SentinelQueries.
type Sentinel struct {
	Addr    string
	Err     error // why there is no reply to INFO
	Info    resp.Info
	Replies []resp.Value // in the order of SentinelQueries; an ACL or an earlier release may cause errors
}

// damagedFile returns the file for whose repair the sentinel waits, or "".
func (s Sentinel) damagedFile() string {
	reply, _ := errors.AsType[resp.Error](s.Err)
	_, file, _ := strings.Cut(string(reply), protocol.DamagedLogReply)
	return file
}

// IsRejection reports whether err shows that a component runs: it sent an error reply, or TLS failed for a reason
// other than the network.
func IsRejection(err error) bool {
	return errors.As(err, new(resp.Error)) || protocol.IsTLSRejection(err)
}

// SentinelQueries returns what Judge needs from a sentinel besides INFO.
func SentinelQueries(group string) [][]string {
	return [][]string{{"SENTINEL", "CKQUORUM", group}, {"SENTINEL", "MASTER", group}, {"SENTINEL", "RAFT", "LIST"}}
}

// The positions of the replies to SentinelQueries.
const (
	ckquorumReply = iota
	masterReply
	membersReply
)

func (s *Sentinel) reply(i int) resp.Value {
	if i >= len(s.Replies) {
		return resp.Value{}
	}
	return s.Replies[i]
}

// Proxy is the state of a proxy that clients depend on.
type Proxy struct {
	Addr       string // "" for the caller itself
	Err        error  // why the proxy did not answer
	Version    string // "" if unknown
	Master     string // where it sends writes; "" if unknown
	Refusal    string // why a write through the proxy failed; "" if it succeeded or none was sent
	Conditions protocol.Conditions
	Timings    protocol.Timings
}

func (p *Proxy) name() string {
	if p.Addr == "" {
		return "this proxy"
	}
	return "proxy " + p.Addr
}
