package protocol

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"holdfast/backend/resp"
)

// HelloArgs returns HOLDFAST HELLO, the first request that a peer sends to a node. If proxy is true,
// the node also sends status messages (see FrameKind) on the connection. If strong is true as well,
// reads are linearizable: the node replies only after confirming that no newer master has replaced it.
func HelloArgs(proxy, strong bool) []string {
	args := []string{"HOLDFAST", "HELLO", strconv.Itoa(Version)}
	if proxy {
		args = append(args, "PROXY")
	}
	if proxy && strong {
		args = append(args, "STRONG")
	}
	return args
}

// ParseHelloArgs reads the arguments after HOLDFAST HELLO, of which there is at least one. The error text is
// the reply to send.
func ParseHelloArgs(args [][]byte) (proxy, strong bool, err error) {
	proxy, strong = len(args) > 1, len(args) > 2
	switch {
	case string(args[0]) != strconv.Itoa(Version):
		return false, false, fmt.Errorf("ERR this node speaks version %d of the native protocol, not '%s'", Version, args[0][:min(len(args[0]), 128)])
	case len(args) > 3, proxy && string(args[1]) != "PROXY", strong && string(args[2]) != "STRONG":
		return false, false, errors.New("ERR syntax error: HOLDFAST HELLO 1 [PROXY [STRONG]]")
	}
	return proxy, strong, nil
}

// LinkArgs returns the request that assigns an ID to a link, a proxy's connection to a node. The node
// numbers the link's requests from then on, and replies with how many may be in flight at once. shared
// must be true if the link carries the requests of many clients, and requires CapShared.
func LinkArgs(id string, shared bool) []string {
	args := []string{"HOLDFAST", "LINK", id}
	if shared {
		args = append(args, "SHARED")
	}
	return args
}

// LinkExpired may follow LinkArgs, and requires CapExpired. It asks a replica for MetExpired frames without REACH.
const LinkExpired = "EXPIRED"

// CutLinkOption removes an option such as LinkExpired from the end of args, and reports whether it was there.
func CutLinkOption(args [][]byte, option string) (rest [][]byte, found bool) {
	if last := len(args) - 1; last > 0 && string(args[last]) == option {
		return args[:last], true
	}
	return args, false
}

// ParseLinkArgs reads the arguments after HOLDFAST LINK.
func ParseLinkArgs(args [][]byte) (id string, shared, ok bool) {
	shared = len(args) == 2 && string(args[1]) == "SHARED"
	if len(args) == 0 || !isLinkID(args[0]) || len(args) > 1 && !shared {
		return "", false, false
	}
	return string(args[0]), shared, true
}

// LinkID returns the ID of a link from two hexadecimal strings: one that all links of the proxy process share, and one
// of its own.
func LinkID(proxy, link string) string { return proxy + "x" + link }

// ProxyOfLink returns the first part of a LinkID. It is empty for the links of proxies up to 0.2.0.
func ProxyOfLink(id string) string { return id[:max(strings.IndexByte(id, 'x'), 0)] }

// isLinkID reports whether b is a valid ID for a connection from a proxy to a node. An ID consists of
// digits and lower-case letters.
func isLinkID(b []byte) bool {
	for _, c := range b {
		if (c < '0' || c > '9') && (c < 'a' || c > 'z') {
			return false
		}
	}
	return len(b) > 0 && len(b) <= 64
}

// AloneArgs returns the request by which a proxy tells a node that a connection shared by many clients
// serves only one client from now on.
func AloneArgs() []string { return []string{"HOLDFAST", "ALONE"} }

// BundleArgs returns the request after whose reply a connection carries the bytes of the proxy's dedicated links to the
// same event loop (HelloReply.Loop), in the frames of netio.Bundle. It requires CapRelease050.
func BundleArgs() []string { return []string{"HOLDFAST", "BUNDLE"} }

// LastIDArgs returns the request that asks the master for the last ID of the stream at key, which is
// what "$" means in XREAD. The master must support CapLastID.
func LastIDArgs(key string) []string { return []string{"HOLDFAST", "LASTID", key} }

// EpochArgs returns the request that asks a node for its replication offset and its epoch.
func EpochArgs() []string { return []string{"HOLDFAST", "EPOCH"} }

// AppendEpochReply appends the reply to HOLDFAST EPOCH.
func AppendEpochReply(b []byte, at Position) []byte {
	return appendPosition(resp.AppendArray(b, 2), at)
}

// ParseEpochReply decodes the reply to HOLDFAST EPOCH.
func ParseEpochReply(v resp.Value) (at Position, ok bool) {
	if len(v.Elems) < 2 {
		return at, false
	}
	return Position{uint64(v.Elems[0].Int), uint64(v.Elems[1].Int)}, true
}

// LinkPos is the HOLDFAST LINKPOS request. After a proxy has lost a link to the master, it asks which of the requests
// in flight on that connection took effect. The node closes the old connection if it is still open.
type LinkPos struct {
	ID    string
	After uint64   // number of the last answered request; the query covers later ones
	At    Position // a replication position at which the unanswered requests had not yet changed any data
	RunID string   // run ID of the node process from which the proxy learned the position in At

	Overtaken bool // also report on overtaken requests; needs CapPipelines
}

// Args encodes the request.
func (l LinkPos) Args() []string {
	args := []string{"HOLDFAST", "LINKPOS", l.ID, decimal(l.After), decimal(l.At.Epoch), decimal(l.At.Offset), l.RunID}
	if l.Overtaken {
		args = append(args, "OVERTAKEN")
	}
	return args
}

// ParseLinkPosArgs reads the arguments after HOLDFAST LINKPOS. An invalid number is read as 0.
func ParseLinkPosArgs(args [][]byte) (l LinkPos, ok bool) {
	if len(args) < 5 || !isLinkID(args[0]) {
		return l, false
	}
	number := func(b []byte) uint64 {
		n, _ := strconv.ParseUint(string(b), 10, 64)
		return n
	}
	return LinkPos{ID: string(args[0]), After: number(args[1]), At: Position{number(args[2]), number(args[3])}, RunID: string(args[4]),
		Overtaken: len(args) > 5 && string(args[5]) == "OVERTAKEN"}, true
}

// LinkOutcomes is the reply to HOLDFAST LINKPOS. It lists the requests on a lost proxy connection that
// changed data, with their replies.
type LinkOutcomes struct {
	From    uint64            // Replies is complete only for the requests numbered above From
	Replies map[uint64][]byte // encoded replies by request number; an empty value means that the reply was too large to keep

	// Overtaken has the replies to requests that changed nothing, or ReplyRepeatable or ReplyLost, by request
	// number. It may be incomplete.
	Overtaken map[uint64][]byte
}

// AppendLinkOutcomes appends the header of the reply to HOLDFAST LINKPOS, which n calls of AppendLinkOutcome complete.
func AppendLinkOutcomes(b []byte, from uint64, n int) []byte {
	return resp.AppendInt(resp.AppendArray(b, 1+2*n), int64(from))
}

// AppendLinkOutcome appends one entry of the reply to HOLDFAST LINKPOS: the number of a request and
// the reply that the request produced.
func AppendLinkOutcome(b []byte, number uint64, reply []byte) []byte {
	return resp.AppendBulk(resp.AppendInt(b, int64(number)), reply)
}

// ParseLinkOutcomes decodes the reply to HOLDFAST LINKPOS. It returns nil if the node does not know the outcomes.
func ParseLinkOutcomes(v resp.Value) *LinkOutcomes {
	if v.Kind != '*' || len(v.Elems) == 0 {
		return nil
	}
	o := &LinkOutcomes{From: uint64(v.Elems[0].Int), Replies: repliesByNumber(v.Elems[1:])}
	if last := v.Elems[len(v.Elems)-1]; len(v.Elems)%2 == 0 {
		if last.Kind != '*' {
			return nil
		}
		o.Overtaken = repliesByNumber(last.Elems)
	}
	return o
}

func repliesByNumber(pairs []resp.Value) map[uint64][]byte {
	replies := make(map[uint64][]byte, len(pairs)/2)
	for ; len(pairs) >= 2; pairs = pairs[2:] {
		replies[uint64(pairs[0].Int)] = []byte(pairs[1].Text)
	}
	return replies
}

// WatchArgs returns the request that subscribes to a node's reports of long-running requests. It is
// sent to the node's control port. The node must support CapWatch.
func WatchArgs() []string { return []string{"HOLDFAST", "WATCH"} }

// LongRequest identifies a long-running request by the ID of the proxy connection that carried it and
// its sequence number on that connection. The zero value means that there is no long-running request.
type LongRequest struct {
	Link   string
	Number uint64
}

// AppendTo appends one message of HOLDFAST WATCH.
func (r LongRequest) AppendTo(b []byte) []byte {
	return resp.AppendInt(resp.AppendBulkString(resp.AppendArray(b, 2), r.Link), int64(r.Number))
}

// ParseLongRequest decodes one message of HOLDFAST WATCH.
func ParseLongRequest(v resp.Value) (LongRequest, error) {
	if len(v.Elems) < 2 {
		return LongRequest{}, fmt.Errorf("unexpected reply to HOLDFAST WATCH: %q", v.Text)
	}
	return LongRequest{v.Elems[0].Text, uint64(v.Elems[1].Int)}, nil
}

func decimal(n uint64) string { return strconv.FormatUint(n, 10) }
