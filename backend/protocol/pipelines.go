package protocol

import (
	"bytes"
	"strconv"

	"holdfast/backend/resp"
)

// CapPipelines is the capability of a node to keep the replies to overtaken requests: those that changed
// nothing, and that a write of the same client followed. A node declares it in HELLO, and as a replica in
// the replication handshake.
const CapPipelines = "pipelines"

// Pipeline is a sequence of consecutive requests on a link that belong to one client and include a write.
type Pipeline struct {
	First, Last uint64 // the places of its requests after the notice, counted from 1
	Continued   bool   // the client may have unanswered requests before First
}

// Pipelines is the notice HOLDFAST PIPELINES, which describes the requests that follow it on a link. It has
// no number and no reply. It is an inline command, because a proxy forwards no request of a client in that
// form.
type Pipelines struct {
	Answered uint64 // the proxy has the replies to the requests up to this number
	List     []Pipeline
}

const pipelinesPrefix = "HOLDFAST PIPELINES"

// AppendTo appends the notice to b.
func (n Pipelines) AppendTo(b []byte) []byte {
	b = strconv.AppendUint(append(b, pipelinesPrefix+" "...), n.Answered, 10)
	for _, p := range n.List {
		if b = append(b, ' '); p.Continued {
			b = append(b, '+')
		}
		b = strconv.AppendUint(b, p.First, 10)
		b = strconv.AppendUint(append(b, '-'), p.Last, 10)
	}
	return append(b, "\r\n"...)
}

// Parse fills n from the notice at the start of in, and returns its size. It returns 0 if in does not begin
// with a complete and valid notice. It reuses n.List.
func (n *Pipelines) Parse(in []byte) (size int) {
	rest, ok := bytes.CutPrefix(in, []byte(pipelinesPrefix))
	if ok {
		n.Answered, rest, ok = cutNumber(rest, " ")
	}
	n.List = n.List[:0]
	for ok && !bytes.HasPrefix(rest, []byte("\r\n")) {
		p := Pipeline{Continued: bytes.HasPrefix(rest, []byte(" +"))}
		if p.Continued {
			p.First, rest, ok = cutNumber(rest, " +")
		} else {
			p.First, rest, ok = cutNumber(rest, " ")
		}
		if ok {
			p.Last, rest, ok = cutNumber(rest, "-")
			n.List = append(n.List, p)
		}
	}
	if !ok {
		return 0
	}
	return len(in) - len(rest) + 2
}

// cutNumber splits a separator and the decimal number after it off b.
func cutNumber(b []byte, separator string) (n uint64, rest []byte, ok bool) {
	b, ok = bytes.CutPrefix(b, []byte(separator))
	for rest = b; len(rest) > 0 && rest[0] >= '0' && rest[0] <= '9'; rest = rest[1:] {
		n = n*10 + uint64(rest[0]-'0')
	}
	return n, rest, ok && len(rest) < len(b)
}

// A master reports one of these in place of an overtaken request's reply that it has not replicated.
const (
	ReplyRepeatable = "R" // it shows settings, not data; up to 0.4.0, also if the client's later writes left its keys alone
	ReplyLost       = "L" // it was too large
)

// AppendOvertakenOutcomes is like AppendLinkOutcomes for a LINKPOS with the option OVERTAKEN. After the n
// entries, the caller appends an array with a pair of elements, written by AppendLinkOutcome, for each
// report on an overtaken request. A later report on a request replaces an earlier one.
func AppendOvertakenOutcomes(b []byte, from uint64, n int) []byte {
	return resp.AppendInt(resp.AppendArray(b, 2+2*n), int64(from))
}
