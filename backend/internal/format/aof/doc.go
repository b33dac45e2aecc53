// Package aof implements the append-only file (AOF) in the multi-part format of Redis 7.0: a base,
// incremental files, and a manifest that lists them. The file names are the same, so Redis and a node
// can load each other's files.
//
// # Writing and loading
//
// A Log reads the replication stream from a Source and appends it, without its Pub/Sub messages, to the
// last incremental file, on its own goroutine. It syncs the file according to the Policy and publishes
// the durable offset, for replies that must wait for the disk. All data that arrives between two
// iterations of that goroutine shares one write and one sync. With appendfsync everysec, syncs run
// concurrently with writes. Before an event loop sends replies that do not wait for a sync, it writes
// the pending data itself, once for all those replies. Data that no reply depends on, as on a replica,
// is written every 10 ms, or sooner if much has accumulated (Log.Prompt).
//
// A rewrite starts with Log.Rotate at the moment of a snapshot, which switches the stream to a new
// incremental file. Once the snapshot is complete and synced, Dir.Commit replaces all earlier files
// with it. No durable state changes until the manifest is renamed. A Log that cannot write skips the
// commands that the snapshot contains (Log.Cover).
//
// At startup, Dir.Load reads the files in order into a Sink. A unit is applied completely or not at all.
//
// # Checksums
//
// Each write is a batch between a header and a trailer (see headerMark). Sequence verifies a batch before its units
// reach the Sink, and tells damage from a torn end (see unitReader.diagnose), from an edit, and from what a writer
// without checksums has appended. Files are truncated only by Cut, which leaves them valid.
//
// # Replication position
//
// Apart from messages, the files hold the replication stream byte for byte. The data's replication
// offset is therefore the base file's offset plus the length of the commands after it. Lines that begin
// with # are annotations: they are not counted, and Redis skips them. #TS: records the time of the
// writes that follow, and #UNTIMED that they have none. #HF: records the replication position wherever
// the length does not give it, and at the start of each file that follows another. This exposes a file
// that was truncated between two commands: it looks complete, but the next file does not start where it
// ends (see Gap).
//
// #HF+ gives the length of omitted messages (see omitter). While only messages arrive, the Log updates
// that number in place (see tally). Earlier releases do not count it, so they get a position that makes
// them resync fully (see decoy), and #HF= has the true one. #HF^ corrects a copy that has read the number too early.
//
// A DiscardedFile saves the writes that a node discards because its new master does not have them.
// Dir.CutAt truncates the files when the node must continue from an earlier replication offset.
//
// # Limitations
//
// Replies wait for a sync only with the policy Always. A power failure may lose the last second of
// writes with everysec, and more with appendfsync no. With those two policies, a process that is
// killed during a sync or at the start of a rewrite also loses the writes that it answered meanwhile
// but had not yet written to the file. DurableOffset.AwaitWrites prevents that.
//
// If another server has appended to the files, they still load, but the replication position is then
// off by the length of the appended writes, and the node should get a full resync. A Log does not
// limit how far it falls behind the replication stream; the caller must do that.
package aof
