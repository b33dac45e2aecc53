package protocol

import (
	"strconv"
	"strings"

	"holdfast/backend/resp"
)

// Refusal is the error code with which a node rejects a control request.
type Refusal string

// Refusal codes.
const (
	Stale          Refusal = "STALE"          // the node has already accepted a higher epoch than the request's (see PromisedIn)
	WrongGroup     Refusal = "WRONGGROUP"     // the node belongs to another replication group
	OtherSentinels Refusal = "OTHERSENTINELS" // the node obeys a different set of sentinels, which is still active
	NotRunID       Refusal = "NOTRUNID"       // the request names a different run ID
	NotMaster      Refusal = "NOTMASTER"      // the node is not the master of the request's epoch
)

// RefusalOf returns the Refusal code with which the error reply err begins. It returns "" for any
// other error, and for nil.
func RefusalOf(err error) Refusal {
	reply, isReply := err.(resp.Error)
	if !isReply {
		return ""
	}
	code, _, _ := strings.Cut(string(reply), " ")
	switch r := Refusal(code); r {
	case Stale, WrongGroup, OtherSentinels, NotRunID, NotMaster:
		return r
	}
	return ""
}

// stalePrefix is the text of a STALE error up to the number at its end, which is the highest epoch
// that the node has accepted.
const stalePrefix = string(Stale) + " promised epoch is "

// StaleText returns the error reply to a request whose epoch is outdated. The argument is the highest epoch that the
// node has accepted.
func StaleText(promised uint64) string { return stalePrefix + decimal(promised) }

// PromisedIn extracts the highest epoch that a node has accepted from its STALE error reply. It
// returns 0 for any other error.
func PromisedIn(err error) uint64 {
	if RefusalOf(err) != Stale {
		return 0
	}
	words := strings.Fields(err.Error())
	n, _ := strconv.ParseUint(words[len(words)-1], 10, 64)
	return n
}
