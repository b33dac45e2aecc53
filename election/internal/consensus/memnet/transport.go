package memnet

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

const (
	backlog         = 16                     // requests that wait for a member to take them
	requestTimeout  = 500 * time.Millisecond // for entries and votes
	transferTimeout = 5 * time.Second        // for a snapshot or the leadership
)

// Transport is one member's raft.Transport. Its requests end when the member stops, as those on sockets do. With
// raft's own in-memory transport, a snapshot for a stopped member would delay the sender's shutdown for seconds.
type Transport struct {
	ctx      context.Context
	addr     raft.ServerAddress
	requests chan raft.RPC
	route    func(from, to raft.ServerAddress) *Transport
}

// call sends a request to a member, and stores its reply in resp.
func call[R any](t *Transport, to raft.ServerAddress, rpc raft.RPC, resp *R, timeout time.Duration) error {
	if err := t.ctx.Err(); err != nil {
		return err
	}
	peer := t.route(t.addr, to)
	if peer == nil {
		return fmt.Errorf("memnet: no route to %s", to)
	}
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	replies := make(chan raft.RPCResponse, 1)
	rpc.RespChan = replies
	select {
	case peer.requests <- rpc:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case reply := <-replies:
		if reply.Error == nil {
			*resp = *reply.Response.(*R)
		}
		return reply.Error
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *Transport) AppendEntries(_ raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	return call(t, to, raft.RPC{Command: req}, resp, requestTimeout)
}

func (t *Transport) RequestPreVote(_ raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return call(t, to, raft.RPC{Command: req}, resp, requestTimeout)
}

func (t *Transport) RequestVote(_ raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return call(t, to, raft.RPC{Command: req}, resp, requestTimeout)
}

func (t *Transport) InstallSnapshot(_ raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, state io.Reader) error {
	return call(t, to, raft.RPC{Command: req, Reader: state}, resp, transferTimeout)
}

func (t *Transport) TimeoutNow(_ raft.ServerID, to raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return call(t, to, raft.RPC{Command: req}, resp, transferTimeout)
}

func (t *Transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (t *Transport) Consumer() <-chan raft.RPC { return t.requests }

func (t *Transport) LocalAddr() raft.ServerAddress { return t.addr }

func (t *Transport) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte { return []byte(addr) }

func (t *Transport) DecodePeer(addr []byte) raft.ServerAddress { return raft.ServerAddress(addr) }

func (t *Transport) SetHeartbeatHandler(func(raft.RPC)) {}
