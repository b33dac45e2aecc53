package restore

import (
	"context"

	"holdfast/backend/resp"
)

// batchSize is the size in bytes at which a batch is sent. The server buffers a batch, which counts toward
// its maxmemory.
const batchSize = 128 << 10

// pipeline sends a long sequence of requests. The caller fills one batch while the server executes the other.
// Each request has a note of type T, which the handler receives with the reply.
type pipeline[T any] struct {
	link    *link
	handle  func(note T, reply resp.Value) error
	between func(context.Context) error // may use the link between two batches; may be nil

	next, sent           batch
	nextNotes, sentNotes []T
	sendErr              error
}

// add appends a request, which encode appends to its argument.
func (p *pipeline[T]) add(ctx context.Context, db int, note T, encode func([]byte) []byte) error {
	if p.next.count > 0 && (db != p.next.db || len(p.next.wire) >= batchSize) {
		if err := p.send(ctx); err != nil {
			return err
		}
	}
	p.next.db, p.next.wire = db, encode(p.next.wire)
	p.next.count++
	p.nextNotes = append(p.nextNotes, note)
	return nil
}

// addWords is like add for a request that is given as words.
func (p *pipeline[T]) addWords(ctx context.Context, db int, note T, words ...string) error {
	return p.add(ctx, db, note, func(b []byte) []byte { return resp.AppendCommand(b, words...) })
}

// drain sends the remaining requests, and handles all replies.
func (p *pipeline[T]) drain(ctx context.Context) error {
	if err := p.send(ctx); err != nil {
		return err
	}
	return p.receive(ctx)
}

func (p *pipeline[T]) send(ctx context.Context) error {
	if err := p.receive(ctx); err != nil || p.next.count == 0 {
		return err
	}
	p.sent, p.next = p.next, batch{wire: p.sent.wire[:0]}
	p.sentNotes, p.nextNotes = p.nextNotes, p.sentNotes[:0]
	p.sendErr = p.link.start(ctx, &p.sent)
	return nil
}

func (p *pipeline[T]) receive(ctx context.Context) error {
	if p.sent.count == 0 {
		return nil
	}
	replies, err := p.link.finish(ctx, &p.sent, p.sendErr)
	p.sent.count = 0
	for i := 0; i < len(replies) && err == nil; i++ {
		err = p.handle(p.sentNotes[i], replies[i])
	}
	if err != nil || p.between == nil {
		return err
	}
	return p.between(ctx)
}
