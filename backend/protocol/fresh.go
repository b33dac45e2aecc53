package protocol

import (
	"strconv"

	"holdfast/backend/resp"
)

// CapFresh is the capability of a node to answer HOLDFAST HEAD and HOLDFAST REACH.
const CapFresh = "fresh"

// LinkFresh may follow LinkArgs on a link to the master. The master then answers reads only while no other node can
// have replaced it.
const LinkFresh = "FRESH"

// Lagging is the code with which a replica refuses the requests after a HOLDFAST REACH that it cannot satisfy.
const Lagging = "LAGGING"

// HeadArgs returns the request that asks a serving master for the end of its replication stream. The reply has
// the form of that to HOLDFAST EPOCH.
func HeadArgs() []string { return []string{"HOLDFAST", "HEAD"} }

// AppendReach appends the request that makes a replica delay the later requests on the connection until it has
// applied the stream up to the given position.
func AppendReach(b []byte, at Position) []byte {
	return resp.AppendCommand(b, "HOLDFAST", "REACH", strconv.FormatUint(at.Epoch, 10), strconv.FormatUint(at.Offset, 10))
}

// ParseReachArgs decodes the arguments after HOLDFAST REACH.
func ParseReachArgs(args [][]byte) (at Position, ok bool) {
	if len(args) != 2 {
		return at, false
	}
	epoch, badEpoch := strconv.ParseUint(string(args[0]), 10, 64)
	offset, badOffset := strconv.ParseUint(string(args[1]), 10, 64)
	return Position{epoch, offset}, badEpoch == nil && badOffset == nil
}
