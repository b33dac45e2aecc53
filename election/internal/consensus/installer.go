package consensus

import (
	"bytes"
	"context"
	"io"

	"github.com/hashicorp/raft"
)

// installer passes the snapshots that leaders send to raft, and makes each the base of the log.
type installer struct {
	base     *logBase
	toRaft   chan<- raft.RPC
	received chan raft.RPC // requests whose snapshot is in memory

	latest raft.InstallSnapshotRequest // the last one that raft has installed; only install uses it
}

// download reads a request's snapshot, and then sends the request to received. Raft would read it on its main
// goroutine, without a deadline. If the leader's machine died meanwhile, this member could not vote for minutes.
func (in *installer) download(ctx context.Context, rpc raft.RPC) {
	state, err := io.ReadAll(rpc.Reader)
	if err != nil {
		rpc.Respond(nil, err)
		return
	}
	rpc.Reader = bytes.NewReader(state)
	select {
	case in.received <- rpc:
	case <-ctx.Done():
	}
}

// install returns the response to a request. The caller must give raft no other request meanwhile, because that would
// meet the new snapshot with the old log.
//
// A leader repeats a request that has timed out, and the two may arrive in any order. Raft gets only the first: it would
// return to the snapshot's state and members, although later entries have changed them.
func (in *installer) install(ctx context.Context, req *raft.InstallSnapshotRequest, state io.Reader) raft.RPCResponse {
	if req.Term == in.latest.Term && req.LastLogIndex <= in.latest.LastLogIndex {
		return raft.RPCResponse{Response: &raft.InstallSnapshotResponse{Term: req.Term, Success: true}}
	}
	r := in.askRaft(ctx, req, state)
	if resp, is := r.Response.(*raft.InstallSnapshotResponse); is && resp.Success {
		in.latest = *req
		r.Error = in.base.adopt(position{req.LastLogIndex, req.LastLogTerm})
	}
	return r
}

func (in *installer) askRaft(ctx context.Context, req *raft.InstallSnapshotRequest, state io.Reader) raft.RPCResponse {
	response := make(chan raft.RPCResponse, 1)
	select {
	case in.toRaft <- raft.RPC{Command: req, Reader: state, RespChan: response}:
	case <-ctx.Done():
	}
	select {
	case r := <-response:
		return r
	case <-ctx.Done():
		return raft.RPCResponse{Error: ctx.Err()}
	}
}
