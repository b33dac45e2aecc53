package memnet

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// DropsEntries is a Network on which one member's entries can be made to fail, while its heartbeats pass.
type DropsEntries[G any] struct {
	*Network[G]
	From atomic.Value // the address of that member, as a string
}

// Join implements consensus.Network.
func (w *DropsEntries[G]) Join(ctx context.Context, addr raft.ServerAddress, greeting func() G) raft.Transport {
	return droppingTransport{w.Network.Join(ctx, addr, greeting).(*Transport), &w.From}
}

type droppingTransport struct {
	*Transport
	from *atomic.Value
}

func (t droppingTransport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if len(req.Entries) > 0 && t.from.Load() == string(t.LocalAddr()) {
		return errors.New("memnet: the entries were dropped")
	}
	return t.Transport.AppendEntries(id, addr, req, resp)
}
