package netio

import (
	"math/rand/v2"

	"golang.org/x/sys/unix"
)

var MaxBundled, joins = MaxBundledDefault, 0

var (
	bundleBreaks    int // so many bundles break when their next input arrives
	bundleEndsEvery int // one in so many inputs breaks its bundle
	memberEndsEvery int // after one in so many inputs, a node closes the member, as CLIENT KILL does
)

// Knobs has the variables that a day sets or reads. Internal packages add theirs, because a day cannot import them.
var Knobs = map[string]*int{
	"MaxBundled": &MaxBundled, "joins": &joins,
	"bundleBreaks": &bundleBreaks, "bundleEndsEvery": &bundleEndsEvery, "memberEndsEvery": &memberEndsEvery,
}

func oneIn(n int) bool { return n > 0 && rand.N(n) == 0 }

// markSocket is for kernel.Impairment.Marked.
func (c *Conn) markSocket() { _ = unix.SetsockoptInt(c.fd, unix.SOL_SOCKET, unix.SO_MARK, 1) }

// ReplicaLinks has the IDs of the links that any proxy has opened for reads at a replica.
var ReplicaLinks = map[string]bool{}
