package restore

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const progressInterval = 2 * time.Second

// Progress prints how far the current stage is, in whole lines, so that a log shows it as well as a terminal.
type Progress struct {
	stage   atomic.Pointer[stage]
	stop    context.CancelFunc
	printer sync.WaitGroup
}

type stage struct {
	name  string
	unit  func(int64) string
	total int64 // 0 if unknown
	done  atomic.Int64
}

// NewProgress prints a line to w every few seconds, until End is called. Its first stage has the given label,
// and counts the bytes that Write receives; total is 0 if unknown. w may be nil.
func NewProgress(w io.Writer, label string, total int64) *Progress {
	ctx, stop := context.WithCancel(context.Background())
	p := &Progress{stop: stop}
	p.begin(label, Bytes, total)
	if w != nil {
		p.printer.Go(func() { p.print(ctx, w) })
	}
	return p
}

func (p *Progress) print(ctx context.Context, w io.Writer) {
	tick := time.NewTicker(progressInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			fmt.Fprintln(w, p.stage.Load())
		case <-ctx.Done():
			return
		}
	}
}

func (p *Progress) begin(name string, unit func(int64) string, total int64) {
	p.stage.Store(&stage{name: name, unit: unit, total: total})
}

func (p *Progress) add(n int) { p.stage.Load().done.Add(int64(n)) }

// Write counts the bytes in b as done.
func (p *Progress) Write(b []byte) (int, error) {
	p.add(len(b))
	return len(b), nil
}

// End stops the printing. It may be called more than once.
func (p *Progress) End() {
	p.stop()
	p.printer.Wait()
}

func (s *stage) String() string {
	switch done := s.done.Load(); {
	case done == 0:
		return s.name
	case s.total == 0:
		return fmt.Sprintf("%s: %s", s.name, s.unit(done))
	default:
		return fmt.Sprintf("%s: %s of %s (%d%%)", s.name, s.unit(done), s.unit(s.total), min(done*100/s.total, 100))
	}
}
