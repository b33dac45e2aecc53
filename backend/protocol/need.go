package protocol

import (
	"errors"
	"fmt"
	"strconv"
)

// Need holds the offset from which a node of the group would resume replication. Sentinels send it
// with RETAIN, so that the receiver knows which part of the stream is still needed.
type Need struct {
	Member string // the node's address
	Offset int64  // replication offset from which the node would resume, or NeedUnknown or NeedResync
}

// Values of Need.Offset for a member that has no offset to report.
const (
	NeedUnknown = -1 // the node is loading, or the sentinel leader has not heard from it; its last reported offset still applies
	NeedResync  = -2 // the node is in a full resync, and will resume from the offset at which the resync began
)

func appendNeeds(args []string, needs []Need) []string {
	for _, n := range needs {
		args = append(args, n.Member, strconv.FormatInt(n.Offset, 10))
	}
	return args
}

func parseNeeds(args []string) (needs []Need, err error) {
	if len(args)%2 != 0 {
		return nil, errors.New("ERR wrong number of arguments for 'holdfast|retain' command")
	}
	for ; len(args) > 0; args = args[2:] {
		offset, err := strconv.ParseInt(args[1], 10, 64)
		if err != nil || offset < NeedResync {
			return nil, fmt.Errorf("ERR HOLDFAST RETAIN: %q is not an offset", args[1])
		}
		needs = append(needs, Need{Member: args[0], Offset: offset})
	}
	return needs, nil
}
