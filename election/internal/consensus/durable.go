package consensus

import (
	"context"
	"errors"
	"sync"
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
//     on disk (reply).
//  2. A candidate learns of another member's vote only when its own term and vote are on disk
//     (RequestVote). It cannot win without such a vote.
//  3. A leader learns that a follower has entries only when they are on its own disk (AppendEntries). It
//     cannot commit without such a follower.
//  4. A leader that is the only voter waits for its disk at each entry. Every leader also waits at a
//     membership change, which may leave it as the only voter (diskWait).
//  5. Raft also counts a follower's reply to entries as confirmation that this member is still the
//     leader. If a leadership check began while the reply was waiting for a disk, the reply is too old
//     for that, so a new heartbeat is sent and its reply is used.
type durableTransport struct {
	*gate
	ctx      context.Context
	wg       *sync.WaitGroup
	store    *writeBehind
	ballot   *ballot
	notices  *commitNotices
	hearing  hearing
	requests chan raft.RPC
}

// maxEntries bounds the entries in one message.
const maxEntries = 64

var errWriting = errors.New("raft: an election or a local disk write is in progress")

func (t *durableTransport) Consumer() <-chan raft.RPC { return t.requests }

// receive passes the requests of other members on to raft, until the member stops.
func (t *durableTransport) receive() {
	incoming := t.gate.Consumer()
	for {
		select {
		case rpc := <-incoming:
			t.deliver(rpc)
		case <-t.ctx.Done():
			return
		}
	}
}

func (t *durableTransport) deliver(rpc raft.RPC) {
	if req, is := rpc.Command.(*raft.RequestPreVoteRequest); is && (t.abstains(req.LastLogTerm, req.LastLogIndex) || t.busy()) {
		rpc.Respond(&raft.RequestPreVoteResponse{Term: req.Term, Granted: false}, nil)
		return
	}
	if req, is := rpc.Command.(*raft.RequestVoteRequest); is && !req.LeadershipTransfer && t.abstains(req.LastLogTerm, req.LastLogIndex) { // a chosen successor has the whole log
		rpc.Respond(&raft.RequestVoteResponse{Term: req.Term, Granted: false}, nil)
		return
	}
	if req, is := rpc.Command.(*raft.AppendEntriesRequest); is {
		rpc.Command = exposeTwins(t.store, *req)
	}
	if promises(rpc.Command) {
		from, to := make(chan raft.RPCResponse, 1), rpc.RespChan
		rpc.RespChan = from
		t.wg.Go(func() { t.reply(from, to) })
	}
	select {
	case t.requests <- rpc:
	case <-t.ctx.Done():
	}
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

// reply waits for raft's response on the first channel, and passes it to the second channel once all
// earlier writes are on the local disk. The second channel must be buffered.
func (t *durableTransport) reply(from <-chan raft.RPCResponse, to chan<- raft.RPCResponse) {
	select {
	case r := <-from:
		if err := t.store.sync(); err != nil {
			r.Error = err
		}
		to <- r
	case <-t.ctx.Done():
	}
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

func (t *durableTransport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	t.ballot.decided(req.Term)
	if len(req.Entries) == 0 {
		return t.gate.AppendEntries(id, addr, withStamp(t.store, *req), resp)
	}
	t.gatherInto(req)
	own, asked, began := t.store.writer.flush(), t.questionsSoFar(), time.Now()
	if err := t.gate.AppendEntries(id, addr, withStamp(t.store, *req), resp); err != nil || !resp.Success {
		return err
	}
	t.notices.stored(id, addr, req)
	done := t.watch(t.patience(time.Since(began)))
	err := own.wait(t.ctx)
	done()
	if err != nil || asked == t.questionsSoFar() {
		return err
	}
	return t.heartbeat(id, addr, &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}, resp) // this member began to verify its leadership meanwhile, which needs a fresh reply from the follower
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
