package consensus

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// durableTransport is a raft transport that delays messages until the local writes they depend on are
// on disk. This lets raft's store (writeBehind) return from writes immediately, so that all members
// write at the same time. An election then takes the time of one disk transaction instead of six, and
// a commit one instead of two. These rules ensure that no vote and no entry counts before it is on
// disk:
//
//  1. A member replies to a request for its vote, to entries and to a snapshot only when all its writes are
//     on disk (replyWhenDurable).
//  2. A candidate learns of another member's vote only when its own term and vote are on disk
//     (RequestVote). It cannot win without such a vote.
//  3. A leader learns that a follower has entries only when they are on its own disk (AppendEntries). It
//     cannot commit without such a follower.
//  4. A leader that is the only voter waits for its disk at each entry. Every leader also waits at a
//     membership change, which may leave it as the only voter (diskWait).
type durableTransport struct {
	*gate
	ctx      context.Context
	wg       *sync.WaitGroup
	store    *writeBehind
	ballot   *ballot
	timeouts *timeouts
	beats    *heartbeats
	copies   *logCopies
	notices  *commitNotices
	installs *installer
	base     *logBase
	hearing  hearing
	preVote  atomic.Pointer[preVote] // this member's latest
	requests chan raft.RPC

	replicatesTo func(m Member, term uint64) bool // reports whether this member still leads in term, and m is still a member
	vouchFor     func(candidate *raft.RPCHeader, last position)
}

// maxEntries bounds the entries in one message.
const maxEntries = 64

var errWriting = errors.New("raft: an election or a local disk write is in progress")

func (t *durableTransport) Consumer() <-chan raft.RPC { return t.requests }

// SetHeartbeatHandler ignores raft's handler, so that heartbeats reach raft's main goroutine like any other request.
// The handler changes the term from another goroutine. A candidate could then count its votes for the next term, and
// a leader append entries in it (hashicorp/raft issue 695). Raft has the handler so that heartbeats need not wait for
// a follower's disk, but with writeBehind they wait only while a snapshot is installed.
func (t *durableTransport) SetHeartbeatHandler(func(raft.RPC)) {}

// receive passes the requests of other members on to raft, until the member stops.
func (t *durableTransport) receive() {
	incoming := t.gate.Consumer()
	for {
		select {
		case rpc := <-incoming:
			if _, is := rpc.Command.(*raft.InstallSnapshotRequest); is {
				t.wg.Go(func() { t.installs.download(t.ctx, rpc) })
			} else {
				t.deliver(rpc)
			}
		case rpc := <-t.installs.received:
			t.replyWhenDurable(rpc.RespChan) <- t.installs.install(t.ctx, rpc.Command.(*raft.InstallSnapshotRequest), rpc.Reader)
		case <-t.ctx.Done():
			return
		}
	}
}

func (t *durableTransport) deliver(rpc raft.RPC) {
	if req, is := rpc.Command.(*raft.RequestPreVoteRequest); is && (t.abstains(req.LastLogTerm, req.LastLogIndex) || t.busy() || t.precedes(req)) {
		rpc.Respond(&raft.RequestPreVoteResponse{Term: req.Term, Granted: false}, nil)
		return
	}
	if req, is := rpc.Command.(*raft.RequestVoteRequest); is && !req.LeadershipTransfer && t.abstains(req.LastLogTerm, req.LastLogIndex) { // see Transfer and GiveWay
		rpc.Respond(&raft.RequestVoteResponse{Term: req.Term, Granted: false}, nil)
		return
	}
	rpc.Command = t.adapt(rpc.Command)
	if promises(rpc.Command) {
		rpc.RespChan = t.replyWhenDurable(rpc.RespChan)
	}
	select {
	case t.requests <- rpc:
	case <-t.ctx.Done():
	}
}

// adapt returns a request as raft must see it. It changes only a copy, because the sender may share the original.
func (t *durableTransport) adapt(request any) any {
	switch req := request.(type) {
	case *raft.AppendEntriesRequest:
		req = exposeTwins(t.store, *req)
		t.base.bridge(req)
		return req
	case *raft.RequestPreVoteRequest:
		req = new(*req)
		t.vouchFor(&req.RPCHeader, position{req.LastLogIndex, req.LastLogTerm})
		return req
	case *raft.RequestVoteRequest:
		req = new(*req)
		t.vouchFor(&req.RPCHeader, position{req.LastLogIndex, req.LastLogTerm})
		return req
	}
	return request
}

// promises reports whether replying to this raft request tells the sender that a vote, log entries or
// a snapshot are on this member's disk.
func promises(request any) bool {
	switch r := request.(type) {
	case *raft.RequestPreVoteRequest, *raft.TimeoutNowRequest:
		return false
	case *raft.AppendEntriesRequest:
		return len(r.Entries) > 0
	}
	return true
}

// replyWhenDurable returns a channel for one response, which it passes on once all earlier writes are on the local
// disk. The given channel must be buffered.
func (t *durableTransport) replyWhenDurable(to chan<- raft.RPCResponse) chan<- raft.RPCResponse {
	from := make(chan raft.RPCResponse, 1)
	t.wg.Go(func() {
		select {
		case r := <-from:
			ctx, cancel := context.WithTimeout(t.ctx, rpcTimeout) // or each attempt of the sender would leave a connection open
			defer cancel()
			if err := t.store.writer.flush().wait(ctx); err != nil {
				r.Error = err
			}
			to <- r
		case <-t.ctx.Done():
		}
	})
	return from
}

// busy reports whether an election may be in progress: this member has unfinished disk writes, has
// just stored a vote, or is waiting for votes. A busy member neither starts nor supports a new
// election, which would cancel the current one. It stays busy briefly after storing its vote, because
// the other members' disks may be a little slower.
func (t *durableTransport) busy() bool {
	d := t.store.writer.state()
	return d.Pending || d.voted && time.Since(d.Ended) < min(d.Took/4, 2*t.timeout) || t.ballot.isOpen()
}

func (t *durableTransport) RequestPreVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if t.busy() {
		return errWriting
	}
	if t.checkCandidacy() == nil { // a request that is never sent must not delay a rival
		t.preVote.Store(&preVote{*req, time.Now()})
	}
	return t.gate.RequestPreVote(id, addr, req, resp)
}

func (t *durableTransport) RequestVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.ctx, rpcTimeout)
	defer cancel()
	if req.LeadershipTransfer || began.Sub(t.heard(string(id))) < t.timeout { // suspend the election timeout only for a member that seems alive
		defer t.ballot.await(req.Term)()
	}
	if err := t.store.awaitVote(ctx, req.Term); err != nil {
		return err
	}
	own := t.store.writer.flush()
	if err := t.gate.RequestVote(id, addr, req, resp); err != nil || !resp.Granted {
		return err
	}
	err := own.wait(ctx)
	if t.ballot.isOpen() {
		t.store.noteRound(time.Since(began))
	}
	return err
}

func (t *durableTransport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (err error) {
	t.ballot.decided(req.Term)
	t.beats.noteTerm(req)
	m := Member{string(id), string(addr)}
	if isHeartbeat(req) {
		if !t.replicatesTo(m, req.Term) { // raft keeps sending heartbeats until its last request for entries has returned
			return ErrNotLeader
		}
		*resp, err = t.beats.beat(id, addr)
		return err
	}
	// After repeated errors raft pauses for up to ten seconds, in which it could not commit with a member that has
	// returned. So it sees no error while it has a use for the reply.
	for {
		if err = t.replicate(id, addr, req, resp); err == nil || !t.replicatesTo(m, req.Term) {
			return err
		}
		select {
		case <-time.After(t.timeout):
		case <-t.ctx.Done():
			return err
		}
		if !t.replicatesTo(m, req.Term) {
			return err
		}
	}
}

// replicate sends entries, or only the position of the log's end, and applies rule 3.
func (t *durableTransport) replicate(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	var own *batch
	if len(req.Entries) > 0 {
		t.gatherInto(req)
		own = t.store.writer.flush()
	}
	last, _ := t.store.LastIndex() // the log is in memory
	began := time.Now()
	if err := t.gate.AppendEntries(id, addr, withStamp(t.store, *req), resp); err != nil || !resp.Success {
		return err
	}
	t.copies.confirmed(string(id), req, last)
	if len(req.Entries) == 0 {
		return nil
	}
	t.notices.stored(id, addr, req)
	done := t.watch(t.patience(time.Since(began)))
	defer done()
	return own.wait(t.ctx)
}

// gatherInto waits briefly for more log entries and appends them to req, so that they reach the
// follower in one batch. Raft reads req afterward, and so counts them as sent. Only entries of req's
// term are added. This leader created all of those, so they validly continue the log even if it has
// lost leadership meanwhile.
//
// A membership change is never added, because its write may yet fail. A follower with the shorter list could
// then need the vote of this member, whose disk lets it cast none.
func (t *durableTransport) gatherInto(req *raft.AppendEntriesRequest) {
	time.Sleep(min(t.store.writer.untilDue(), time.Duration(t.store.gather.Load())))
	for len(req.Entries) < maxEntries {
		next := new(raft.Log)
		if t.store.GetLog(req.Entries[len(req.Entries)-1].Index+1, next) != nil || next.Term != req.Term || next.Type == raft.LogConfiguration {
			return
		}
		req.Entries = append(req.Entries, next)
	}
}

// AppendEntriesPipeline refuses pipelining, so that raft uses AppendEntries. With a pipeline, the
// leader could count a follower's acknowledgement before the entries are on the leader's own disk.
func (t *durableTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}
