// Package backup keeps a continuous backup of a node's data in an object store: snapshots, and the replication
// stream in between. Package archive defines the objects and restores them.
//
// An Uploader begins a term whenever its node begins to serve as a master. The term lists the group's objects
// to find where the backup ends. Two goroutines then work side by side: one uploads the stream from
// there in segments, and one takes snapshots. A third checks the store, and deletes old objects. The rules:
//
//  1. A master uploads only what is confirmed (Deps.Confirmed). Every later master has the same bytes, so a
//     replaced master that still uploads does no harm, and no lock is needed.
//  2. Objects are immutable, and there is no index. A segment ends with a unit, after backup-interval,
//     segmentSize, a flush or UploadNow. Without a write, only that size, a new term or a snapshot causes one.
//  3. The stream says when each write was made, and from which offset the backup needs it (repl.Stamps). Every
//     node retains it from there. That offset passes only what the store has accepted.
//  4. A new master continues where the backup ends. If it lacks a write after that offset, or the write has no
//     time, it counts a gap and begins again with a snapshot. So does a master that finds a part of
//     its chain lost. A master that stops or steps down first uploads what is confirmed.
//  5. A snapshot goes to a temporary file, so that a slow store delays no other snapshot. It is uploaded once its
//     offset is confirmed, and after the segments that lead to it. It is paced while nobody waits for it.
//  6. After each snapshot, and while uploads or deletions fail, the master deletes its own group's expired objects.
//  7. Every node checks now and then that it reaches the store and sees the master's objects (storeCheck).
//  8. A master prunes nothing beside a second writer, or on copied disks, until the operator decides (branchWatch).
//
// Clients never wait for the store. In return, the backup has a gap if the store stays away for longer than the
// backlog can retain the stream. While writes need no acknowledgement, it may hold writes that a failover undid.
package backup
