package protocol

// DataSet describes the data of a node beyond its replication position. Positions can be compared only
// within one history, so the sentinels need it to choose the first master, and to notice that a node's
// files came from elsewhere. It is sent only to sentinels with the capability CapMachines: in the reply
// to SEAL, and in the reply to PROBE before the first epoch.
type DataSet struct {
	Known bool  // false if the node does not report its data, as in earlier releases
	Keys  int64 // number of keys and function libraries

	// Lineage identifies the data set. It passes to snapshots and replicas, and a node that starts empty
	// takes a new one.
	Lineage string

	ID          string // replication ID
	FormerID    string // the previous replication ID; "" if there is none
	FormerUntil int64  // offset up to which the data was written under FormerID

	// Holders says which replicas had to acknowledge the last writes in the data, in the format of
	// ProbeReply.Holders. While the holders change, a second ":N:members" follows the first.
	Holders string
}

func (w *fieldWriter) dataSet(d DataSet) {
	if !d.Known {
		return
	}
	w.number("data-keys", d.Keys)
	w.text("data-lineage", d.Lineage)
	w.text("data-id", d.ID)
	w.text("data-former-id", d.FormerID)
	w.number("data-former-until", d.FormerUntil)
	w.text("data-holders", d.Holders)
}

func (r *fieldReader) dataSet() DataSet {
	if !r.has("data-keys") {
		return DataSet{}
	}
	return DataSet{Known: true, Keys: r.number("data-keys"), Lineage: r.text("data-lineage"), ID: r.text("data-id"),
		FormerID: r.text("data-former-id"), FormerUntil: r.number("data-former-until"), Holders: r.text("data-holders")}
}
