package accesslog

const (
	reportSize = 256 << 10 // bytes from which a report is sent without waiting for more accesses
	maxKey     = 8 << 20   // a longer key is not reported

	// MaxMessage bounds the size of a message between peers.
	MaxMessage = maxKey + 3*reportSize
)

// Recorder collects this node's accesses for the next report. The engine lock guards it.
type Recorder struct {
	Log        *Log
	MaxChanges int // number of changes to the data after which a report is due; 0 means no limit

	records Records
	since   int64 // time of the first record, in Unix ms
	changes int   // since the last Flush
	ended   int   // bytes of records that precede the running command
}

// Add records an access by the running command. now is in Unix ms, and counter is described at Records.
func (r *Recorder) Add(now int64, db int, key []byte, counter uint8) {
	if !r.Log.shared.Load() || len(key) > maxKey || len(r.records) >= maxSize {
		return
	}
	if now/1000 != r.since/1000 {
		r.Flush()
	}
	if len(r.records) == 0 {
		r.since = now
	}
	r.records = r.records.add(db, key, counter)
}

// EndCommand is called after each command, with the number of its changes, and whether the replicas repeat it if it
// has any. The accesses of a repeated command are dropped, because they would count twice there.
func (r *Recorder) EndCommand(changes int, repeated bool) {
	if changes > 0 && repeated {
		r.records = r.records[:r.ended]
	}
	r.ended, r.changes = len(r.records), r.changes+changes
	if r.ended >= reportSize || r.MaxChanges > 0 && r.changes >= r.MaxChanges {
		r.Flush()
	}
}

// Pending reports whether accesses wait for Flush.
func (r *Recorder) Pending() bool { return len(r.records) > 0 }

// Flush adds the recorded accesses to the log.
func (r *Recorder) Flush() {
	if r.changes = 0; !r.Pending() {
		return
	}
	for rest := r.records; len(rest) > 0; {
		r.Log.Local.publish(r.Log.origin, r.since, rest.cut(2*reportSize))
	}
	if r.records, r.ended = r.records[:0], 0; cap(r.records) > 4*reportSize {
		r.records = nil
	}
}
