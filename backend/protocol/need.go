package protocol

import (
	"errors"
	"fmt"
	"strconv"
)

// Need says from which offset a member of the group would continue the replication stream.
type Need struct {
	Member string // its address
	Offset int64  // an offset, NeedUnknown or NeedResync
}

// Values of Need.Offset for a member that has no offset to report.
const (
	NeedUnknown = -1 // it is loading its files, or this leader has not heard it: the last report stands
	NeedResync  = -2 // it is in a full resync, and will continue from where that began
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
