package protocol

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

const grantWord = "GRANT"

// Grant says that the sentinels have given the floating address to a machine. Generation 0 is no grant.
type Grant struct {
	Epoch      uint64 // of the last master that served, when the grant was read from the log; a grant outlasts epochs
	Generation uint64
	Holder     string // raft ID; "" if no machine has the address
}

// Same reports whether g and other are one grant, perhaps read in different epochs.
func (g Grant) Same(other Grant) bool {
	return g.Generation == other.Generation && g.Holder == other.Holder
}

// After reports whether g was read later than other. The epoch decides first: sentinels that have lost or rolled back
// their log repeat generations, but begin a new epoch.
func (g Grant) After(other Grant) bool {
	if g.Generation == 0 || other.Generation == 0 {
		return g.Generation > 0
	}
	return cmp.Or(cmp.Compare(g.Epoch, other.Epoch), cmp.Compare(g.Generation, other.Generation)) > 0
}

// IsMissingFrom reports whether a log must have lost g, if it is in the given epoch and its last grant is last.
func (g Grant) IsMissingFrom(last Grant, epoch uint64) bool {
	return g.Epoch == epoch && g.Generation >= last.Generation && !g.Same(last)
}

// String returns the wire form.
func (g Grant) String() string { return fmt.Sprintf("%d:%d:%s", g.Epoch, g.Generation, g.Holder) }

// Args returns the last arguments of a PROBE or LINK: none if g is zero, or if the node lacks CapRelease040.
func (g Grant) Args(node HelloReply) []string {
	if g == (Grant{}) || !node.Can(CapRelease040) {
		return nil
	}
	return []string{grantWord, g.String()}
}

// CutGrant removes the result of Grant.Args from the end of args. It leaves a malformed one in place.
func CutGrant[T string | []byte](args []T) ([]T, Grant) {
	if at := len(args) - 2; at >= 0 && string(args[at]) == grantWord {
		if g := parseGrant(string(args[at+1])); g != (Grant{}) {
			return args[:at], g
		}
	}
	return args, Grant{}
}

func parseGrant(text string) Grant {
	parts := strings.SplitN(text, ":", 3)
	if len(parts) < 3 {
		return Grant{}
	}
	epoch, err1 := strconv.ParseUint(parts[0], 10, 64)
	generation, err2 := strconv.ParseUint(parts[1], 10, 64)
	if err1 != nil || err2 != nil {
		return Grant{}
	}
	return Grant{epoch, generation, parts[2]}
}

// Fence decides which clients of the floating address a node serves. It is pure, and stands in this package so that one
// model can run it against the rules of the sentinels and the proxies.
//
//  1. A node admits only the latest grant that it knows.
//  2. It learns grants from the leader and from the proxies alike, so a new holder need not wait for the leader.
//  3. A later epoch with an earlier generation shows that the sentinels have lost entries. All grants that were read
//     before then end, because the sentinels may give a former holder the same generation again.
type Fence struct {
	latest Grant
	since  uint64 // the first epoch after the last loss of entries
}

// Learn applies rules 2 and 3, and reports whether g was news.
func (f *Fence) Learn(g Grant) bool {
	if !g.After(f.latest) {
		return false
	}
	if g.Generation <= f.latest.Generation && !g.Same(f.latest) {
		f.since = f.latest.Epoch + 1
	}
	f.latest = g
	return true
}

// Latest returns the latest grant that f has learned.
func (f Fence) Latest() Grant { return f.latest }

// Admits applies rule 1 to a grant that f has learned.
func (f Fence) Admits(g Grant) bool {
	return f.latest.Generation == 0 || g.Same(f.latest) && g.Epoch >= f.since
}
