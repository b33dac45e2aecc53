package identity

import (
	"path/filepath"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/protocol"
)

// Files that were copied from a running node need not show one moment, so the data may not be that of its replication
// position. The rules:
//
//  1. Such data is in doubt, and the node asks its master for a full resync.
//  2. The directory of a node that had shut down cleanly is exempt, if it loads with the position of that shutdown.
//  3. The doubt is stored with the new node ID, so it outlasts a restart. It ends when the position changes, which
//     takes a full resync or a promotion.

// NoteCopy records that the files being loaded were copied from a node that may have been running.
func (i *Identity) NoteCopy() { i.doubt.Store(&datadir.Doubt{Unloaded: true}) }

// settleDoubt applies rules 2 and 3 to the data that has just been loaded. The engine lock is held.
func (i *Identity) settleDoubt() {
	if d := i.doubt.Load(); d == nil || !d.Unloaded {
		return
	}
	at := i.Stream.Position()
	if at == (protocol.Position{}) || i.cleanEnd != nil && i.matches(i.cleanEnd) {
		i.doubt.Store(nil)
	} else {
		i.Log.Warn("The data files were copied from a running node, so this node will not continue from them with a partial resync")
		i.doubt.Store(&datadir.Doubt{Epoch: at.Epoch, Offset: at.Offset})
	}
	if id := i.NodeID(); id != "" {
		i.storeNodeID(i.Home, id)
	}
}

// NeedsFullResync reports whether rule 1 applies. The engine lock is held.
func (i *Identity) NeedsFullResync() bool {
	d := i.doubt.Load()
	return d != nil && i.Stream.Position() == protocol.Position{Epoch: d.Epoch, Offset: d.Offset}
}

// Resynced ends the doubt, although the master's snapshot may have the same position.
func (i *Identity) Resynced() { i.doubt.Store(nil) }

// storeNodeID writes the ID and the doubt. A full disk must not stop the node from joining its group, so it only warns.
func (i *Identity) storeNodeID(dir, id string) {
	if err := i.Files.Write(filepath.Join(dir, datadir.IDFile), i.nodeIDWriter(dir, id)); err != nil {
		i.Log.Warn(err.Error() + ": the node ID may change again at the next start")
	}
}

func (i *Identity) nodeIDWriter(dir, id string) func() error {
	return func() error { return datadir.WriteID(dir, id, i.doubt.Load()) }
}
