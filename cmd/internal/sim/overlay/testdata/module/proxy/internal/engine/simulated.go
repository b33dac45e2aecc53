package engine

import "holdfast/backend/netio"

var (
	receiptBytes, receiptLinks        = receiptBytesDefault, 256
	joinAfter, minBundled, busyWishes = joinAfterDefault, minBundledDefault, busyWishesDefault
)

func init() {
	k := netio.Knobs
	k["receiptBytes"], k["receiptLinks"] = &receiptBytes, &receiptLinks
	k["joinAfter"], k["minBundled"], k["busyWishes"] = &joinAfter, &minBundled, &busyWishes
}

// noteLink records the links for which the proxy sends no receipts.
func noteLink(qc *queueConn) {
	if !qc.nodeQueue.leadsToMaster() {
		netio.ReplicaLinks[qc.link.ID()] = true
	}
}
