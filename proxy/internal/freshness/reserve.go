package freshness

// Standing is what a proxy knows about a replica's part in acknowledging writes.
type Standing struct {
	Holder  bool // its acknowledgements count toward write-acks
	Free    bool // it is up, answers, and executes no long read
	Long    bool // it is executing a long read that came through a proxy
	Offered bool // it may get reads at all
}

// Reserve returns, for each replica, whether to keep slow reads away from it. A replica acknowledges
// nothing during a slow read, so writeAcks of the free holders are reserved:
//
//  1. Holders that get no reads anyway are reserved first, and then the last ones of the list. Every event
//     loop and every proxy thus sends slow reads to the same replicas, and two that arrive together cannot
//     occupy all holders.
//  2. If only replicas may answer (replicasOnly), none is reserved unless another can take the slow reads,
//     now or after its long read. Those reads would fail otherwise.
func Reserve(replicas []Standing, writeAcks int, replicasOnly bool) []bool {
	reserved := make([]bool, len(replicas))
	for _, offered := range []bool{false, true} {
		for i := len(replicas) - 1; i >= 0 && writeAcks > 0; i-- {
			if r := replicas[i]; r.Holder && r.Free && r.Offered == offered {
				reserved[i] = true
				writeAcks--
			}
		}
	}
	for i, r := range replicas {
		if !replicasOnly || !reserved[i] && r.Offered && (r.Free || r.Long) {
			return reserved
		}
	}
	clear(reserved)
	return reserved
}
