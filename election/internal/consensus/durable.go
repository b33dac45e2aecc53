package consensus

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// durableTransport makes messages wait for the disk, so that raft itself does not have to
// (writeBehind). All members then write at the same time, and an election or a commit takes one
// transaction in place of six or two in a row. No vote and no entry counts before it is on disk:
//
//  1. A member replies to a request for its vote, to entries and to a snapshot only when all its writes
//     are on disk (reply).
//  2. A candidate learns of another member's vote only when its own term and vote are on disk
//     (RequestVote). It cannot win without such a vote.
//  3. A leader learns that a follower has entries only when they are on its own disk (AppendEntries). It
//     cannot commit without such a follower.
//  4. A leader that is a majority by itself waits for the disk at each entry, and so does every leader
//     at a change of the members, which may make it one (writeBehind.StoreLogs).
//  5. Raft also takes a reply to entries as proof that this member still leads. If that was asked while
//     the reply waited for a disk, a new heartbeat provides the proof.
type durableTransport struct {
	*gate
	ctx      context.Context
	wg       *sync.WaitGroup
	store    *writeBehind
	ballot   *ballot
	notices  *commitNotices
	requests chan raft.RPC
}

// maxEntries bounds the entries in one message.
const maxEntries = 64

var errWriting = errors.New("raft: an election or a write to this member's disk is under way")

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
	if req, is := rpc.Command.(*raft.RequestPreVoteRequest); is && t.busy() {
		rpc.Respond(&raft.RequestPreVoteResponse{Term: req.Term, Granted: false}, nil)
		return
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

// promises reports whether the reply to a request says that something is stored.
func promises(request any) bool {
	switch r := request.(type) {
	case *raft.RequestPreVoteRequest, *raft.TimeoutNowRequest:
		return false
	case *raft.AppendEntriesRequest:
		return len(r.Entries) > 0
	}
	return true
}

// reply passes raft's reply on once the writes before it are on disk. to has room for it.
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

// busy reports whether an election may be waiting for this member's disk, or this member for votes. It
// then neither begins nor supports another election, which would cancel that one. The other disks may
// need a little longer than its own.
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
	if req.LeadershipTransfer || began.Sub(t.heard(string(id))) < t.timeout { // a dead member is not waited for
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
		return t.gate.AppendEntries(id, addr, req, resp)
	}
	t.gatherInto(req)
	own, asked := t.store.writer.flush(), t.questionsSoFar()
	if err := t.gate.AppendEntries(id, addr, req, resp); err != nil || !resp.Success {
		return err
	}
	t.notices.stored(id, addr, req)
	done := t.watch()
	err := own.wait(t.ctx)
	done()
	if err != nil || asked == t.questionsSoFar() {
		return err
	}
	return t.heartbeat(id, addr, &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}, resp) // rule 5
}

// gatherInto waits while the store gathers entries, and adds them to a request. Raft reads from the
// request how far the follower has come. Only this leader makes entries of its term, so they continue
// the request even if it has been deposed meanwhile.
func (t *durableTransport) gatherInto(req *raft.AppendEntriesRequest) {
	time.Sleep(min(t.store.writer.untilDue(), time.Duration(t.store.gather.Load())))
	for len(req.Entries) < maxEntries {
		next := new(raft.Log)
		if t.store.GetLog(req.Entries[len(req.Entries)-1].Index+1, next) != nil || next.Term != req.Term {
			return
		}
		req.Entries = append(req.Entries, next)
	}
}

// AppendEntriesPipeline makes raft use AppendEntries: a pipeline would bypass rule 3.
func (t *durableTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}
