package reload

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"holdfast/backend/netio/unixmsg"
)

// Offer holds a client, or several that depend on each other. The new process accepts or rejects it as a whole.
type Offer struct {
	ID      int64
	Parcels []Parcel
	Settle  func(moved bool) // called once, on any goroutine, with whether the new process has taken over the clients
}

// Parcel is a message with the file descriptors to attach to it. The parcel owns the descriptors.
type Parcel struct {
	Message any
	FDs     []int
}

// Close closes the offer's file descriptors.
func (o *Offer) Close() {
	for _, p := range o.Parcels {
		for _, fd := range p.FDs {
			syscall.Close(fd)
		}
	}
}

// Outbox is the old process's end of a reload: it sends offers and collects the answers. It is safe for
// concurrent use.
type Outbox struct {
	next     *unixmsg.Conn
	patience time.Duration
	log      *slog.Logger
	offers   chan *Offer   // waiting to be sent; large enough that queueing never blocks
	gone     chan struct{} // closed when this process has stopped reading answers
	running  sync.WaitGroup

	mu          sync.Mutex
	unconfirmed map[int64]*Offer
	progressAt  time.Time // when the new process last answered an offer, or when the current wait for an answer began
}

const (
	maxUnconfirmed = 256 // offers that the new process has not answered yet
	pollEvery      = 2 * time.Millisecond
)

// NewOutbox starts to exchange offers and answers with the next process, which may be silent for as long as
// patience. The caller must call Close.
func NewOutbox(next *unixmsg.Conn, patience time.Duration, log *slog.Logger) *Outbox {
	b := &Outbox{next: next, patience: patience, log: log, offers: make(chan *Offer, maxUnconfirmed), gone: make(chan struct{}), unconfirmed: map[int64]*Offer{}}
	b.running.Go(b.send)
	b.running.Go(b.receive)
	return b
}

// Close ends the exchange. No call of Offer may follow. After a failure, the offers without an answer are
// settled as not moved.
func (b *Outbox) Close(failed bool) {
	close(b.offers)
	_ = b.next.StopReceiving()
	<-b.gone
	if failed {
		b.next.Close() // unblocks send if it is stuck in a write
	}
	if b.running.Wait(); failed {
		for _, o := range b.unconfirmed {
			o.Settle(false)
		}
	}
}

// Await waits until all offers are answered. It fails like Poll.
func (b *Outbox) Await(ctx context.Context) error {
	return b.Poll(ctx, func() bool { return b.waitingSince().IsZero() })
}

// Poll waits until done reports true or ctx is done. It fails if the next process exits or hangs.
func (b *Outbox) Poll(ctx context.Context, done func() bool) error {
	for !done() {
		if since := b.waitingSince(); !since.IsZero() && time.Since(since) > b.patience {
			return fmt.Errorf("the next process has not answered for %v while taking over clients in the reload: see its log", b.patience)
		}
		select {
		case <-b.gone:
			return errors.New("the next process has ended before taking over all clients in the reload: see its log")
		case <-ctx.Done():
			return nil
		case <-time.After(pollEvery):
		}
	}
	return nil
}

// waitingSince returns when this process began waiting for the new process to accept or reject the
// clients sent to it. It returns the zero time if no answer is outstanding.
func (b *Outbox) waitingSince() time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.unconfirmed) == 0 {
		return time.Time{}
	}
	return b.progressAt
}

// Offer queues o to be sent to the new process. If too many earlier offers are still unanswered, it
// closes o's file descriptors instead and returns false.
func (b *Outbox) Offer(o *Offer) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch len(b.unconfirmed) {
	case maxUnconfirmed:
		o.Close()
		return false
	case 0:
		b.progressAt = time.Now()
	}
	b.unconfirmed[o.ID] = o
	b.offers <- o
	return true
}

func (b *Outbox) send() {
	for o := range b.offers {
		var err error
		for i := 0; i < len(o.Parcels) && err == nil; i++ {
			err = b.next.Send(o.Parcels[i].Message, o.Parcels[i].FDs...)
		}
		if errors.Is(err, unixmsg.ErrTooLarge) {
			b.answered(Taken{o.ID, err.Error()})
		} else if err != nil {
			_ = b.next.StopReceiving() // makes b.receive return once it has read the confirmations already sent
		}
		o.Close()
	}
}

// receive reads the new process's confirmations until the socket ends. It continues even after sending
// has failed, because a confirmed client belongs to the new process and must no longer be served here.
func (b *Outbox) receive() {
	defer close(b.gone)
	for {
		var t Taken
		if _, err := b.next.Receive(&t); err != nil {
			return
		}
		b.answered(t)
	}
}

func (b *Outbox) answered(t Taken) {
	if t.Refused != "" {
		b.log.Warn("the next process rejected a client during the handover: the client does not move to the reloaded proxy", "client", t.ID, "err", t.Refused)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if o := b.unconfirmed[t.ID]; o != nil {
		o.Settle(t.Refused == "")
		delete(b.unconfirmed, t.ID)
		b.progressAt = time.Now()
	}
}
