package cluster

import (
	"bytes"
	"crypto/sha1"
	"crypto/subtle"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/aggregate"
)

// Request is a client's request whose reply is merged from those of several nodes.
type Request struct {
	Cmd   *command.Command
	Args  []string
	Proto int // the client's RESP version

	Missing int // for a Partial plan, the number of masters that have not answered
}

// Reply is a node's reply to one part of a request, or the proxy's error in its place.
type Reply struct {
	Node  string // the node's address; empty if the part was routed by slot
	Frame []byte
}

// Failed reports whether the reply is an error.
func (r Reply) Failed() bool { return r.Frame[0] == '-' || r.Frame[0] == '!' }

func (r Reply) value() resp.Value {
	v, _ := resp.Parse(r.Frame) // the connection has already checked the framing
	return v
}

// A merger combines the replies of the masters, of which there is at least one.
type merger func(Request, []Reply) []byte

var crlf = []byte("\r\n")

func totalSize(replies []Reply) (size int) {
	for _, r := range replies {
		size += len(r.Frame)
	}
	return size
}

func integers(replies []Reply) []int64 {
	all := make([]int64, len(replies))
	for i, r := range replies {
		all[i] = r.value().Int
	}
	return all
}

func parsed(replies []Reply) []aggregate.Reply {
	all := make([]aggregate.Reply, len(replies))
	for i, r := range replies {
		all[i] = aggregate.Reply{Index: i, Value: r.value()}
	}
	return all
}

func sum(_ Request, replies []Reply) []byte {
	var total int64
	for _, n := range integers(replies) {
		total += n
	}
	return resp.AppendInt(nil, total)
}

func least(_ Request, replies []Reply) []byte {
	return resp.AppendInt(nil, slices.Min(integers(replies)))
}

func greatest(_ Request, replies []Reply) []byte {
	return resp.AppendInt(nil, slices.Max(integers(replies)))
}

// cutArray returns the length of an array and its encoded elements.
func cutArray(frame []byte) (n int, elements []byte) {
	header, elements, _ := bytes.Cut(frame, crlf)
	n, _ = strconv.Atoi(string(bytes.TrimPrefix(header, []byte("*"))))
	return n, elements
}

// concatenate joins arrays without decoding their elements.
func concatenate(_ Request, replies []Reply) []byte {
	total, pieces := 0, make([][]byte, 1, 1+len(replies))
	for _, r := range replies {
		n, elements := cutArray(r.Frame)
		total, pieces = total+n, append(pieces, elements)
	}
	pieces[0] = resp.AppendArray(nil, total)
	return slices.Concat(pieces...)
}

// randomKey picks the key of one of the shards that are not empty.
func randomKey(_ Request, replies []Reply) []byte {
	for _, i := range rand.Perm(len(replies)) {
		if !replies[i].value().Null {
			return replies[i].Frame
		}
	}
	return replies[0].Frame
}

// existsEverywhere merges replies to SCRIPT EXISTS: a script exists if every master has it.
func existsEverywhere(req Request, replies []Reply) []byte {
	shards, scripts := parsed(replies), len(req.Args)-2
	b := resp.AppendArray(nil, scripts)
	for i := range scripts {
		lacks := func(r aggregate.Reply) bool { return i >= len(r.Elems) || r.Elems[i].Int == 0 }
		b = resp.AppendBool(b, 2, !slices.ContainsFunc(shards, lacks)) // an integer in RESP3 too
	}
	return b
}

// scriptSource merges replies to SCRIPT SHOW. Any master may have the script, so NOSCRIPT is the answer
// only if every master gives it.
func scriptSource(_ Request, replies []Reply) []byte {
	i := slices.IndexFunc(replies, func(r Reply) bool { return !r.Failed() })
	if i < 0 {
		i = slices.IndexFunc(replies, func(r Reply) bool { return !bytes.HasPrefix(r.Frame, []byte("-NOSCRIPT ")) })
	}
	return replies[max(i, 0)].Frame
}

// killOutcome merges replies to SCRIPT KILL and FUNCTION KILL. NOTBUSY is the answer only if every master
// gives it, and a script that cannot be killed matters more than one that was.
func killOutcome(_ Request, replies []Reply) []byte {
	outcome := replies[0].Frame
	for _, r := range replies {
		if !r.Failed() {
			outcome = r.Frame
		} else if !bytes.HasPrefix(r.Frame, []byte("-NOTBUSY ")) {
			return r.Frame
		}
	}
	return outcome
}

// runningFunction picks the FUNCTION STATS of a master that is running a function, if there is one.
func runningFunction(_ Request, replies []Reply) []byte {
	i := slices.IndexFunc(replies, func(r Reply) bool { return !r.value().Pairs()["running_script"].Null })
	return replies[max(i, 0)].Frame
}

// reports joins texts that are meant for people, each under the address of its node. An error is part of
// the text unless all nodes return one: LATENCY GRAPH fails on the nodes that have not seen the event.
func reports(req Request, replies []Reply) []byte {
	if !slices.ContainsFunc(replies, func(r Reply) bool { return !r.Failed() }) {
		return replies[0].Frame
	}
	texts := make([]string, len(replies))
	for i, r := range replies {
		texts[i] = "# " + r.Node + "\n" + strings.TrimRight(r.value().Text, "\n") + "\n"
	}
	return resp.AppendVerbatim(nil, req.Proto, "txt", strings.Join(texts, "\n"))
}

// combineDigests merges replies to DEBUG DIGEST. The digest of an empty cluster is all zeros, like that of
// an empty server.
func combineDigests(_ Request, replies []Reply) []byte {
	all := make([]byte, sha1.Size)
	for _, r := range replies {
		digest, _ := hex.DecodeString(r.value().Text)
		subtle.XORBytes(all, all, digest)
	}
	return resp.AppendSimple(nil, hex.EncodeToString(all))
}

// statistics adapts a function of package aggregate that needs only the replies.
func statistics(merge func([]aggregate.Reply) []byte) merger {
	return func(_ Request, replies []Reply) []byte { return merge(parsed(replies)) }
}

func latencyHistogram(req Request, replies []Reply) []byte {
	return aggregate.LatencyHistogram(parsed(replies), req.Proto)
}

func memoryStats(req Request, replies []Reply) []byte {
	return aggregate.MemoryStats(parsed(replies), req.Proto)
}

func slowlog(req Request, replies []Reply) []byte {
	return aggregate.Slowlog(parsed(replies), logLimit(req), req.Proto)
}

func aclLog(req Request, replies []Reply) []byte {
	return aggregate.ACLLog(parsed(replies), logLimit(req), req.Proto)
}

// logLimit returns how many entries SLOWLOG GET or ACL LOG asks for. The nodes have validated the number.
func logLimit(req Request) int {
	if len(req.Args) < 3 {
		return 10
	}
	limit, _ := strconv.Atoi(req.Args[2])
	return limit
}
