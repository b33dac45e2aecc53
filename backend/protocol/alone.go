package protocol

// Alone describes the append-only file that a node loaded at its start, if an earlier process wrote it as a
// master that acknowledged writes alone. The file then has every write that this master acknowledged under the
// given holders or earlier. It is sent only in the reply to SEAL. Earlier sentinels ignore it.
type Alone struct {
	Epoch          uint64 // that master's epoch; 0 if the node has no such file
	HoldersVersion uint64
	Complete       bool // false if the file may have lost its unsynced end, as in a power failure without syncs
}

func (w *fieldWriter) alone(a Alone) {
	if a.Epoch == 0 {
		return
	}
	w.number("alone-epoch", int64(a.Epoch))
	w.number("alone-holders-version", int64(a.HoldersVersion))
	w.flag("alone-complete", a.Complete)
}

func (r *fieldReader) alone() Alone {
	if !r.has("alone-epoch") {
		return Alone{}
	}
	return Alone{Epoch: r.epoch("alone-epoch"), HoldersVersion: r.epoch("alone-holders-version"), Complete: r.optional("alone-complete") == "1"}
}
