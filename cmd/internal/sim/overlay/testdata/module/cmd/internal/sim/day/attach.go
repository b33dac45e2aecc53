package main

import (
	"holdfast/backend"
	"holdfast/backend/netio"
)

func init() {
	knobs = netio.Knobs
	observeComparisons = func(c *comparisons) { backend.ObserveComparisons(c) }
}
