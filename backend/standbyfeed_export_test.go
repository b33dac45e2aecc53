package backend

import (
	"context"

	"holdfast/backend/protocol"
)

// ChangeSite edits and replicates the group's state at its master.
func (n *Node) ChangeSite(edit func(*protocol.Site)) {
	n.Mu.Lock()
	defer n.PublishAndUnlock()
	next := n.Site
	edit(&next)
	n.setup.SetSite(next)
}

// ShareStandbyProgress does now what the master does every second.
func (n *Node) ShareStandbyProgress() {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.feeder.ShareProgress()
}

// KeepReplaced does what a copy does before it flushes.
func (n *Node) KeepReplaced(ctx context.Context) (string, error) {
	err := n.replaced.Keep(ctx)
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return n.Site.Kept, err
}
