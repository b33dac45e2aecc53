package sock

import (
	"io"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

const (
	burstGap   = 2 * time.Millisecond // if a read waits this long, BurstReader stops blocking in the kernel and uses Go's poller
	burstReads = 8                    // consecutive quick reads after which BurstReader blocks in the kernel
)

// BurstReader returns a reader that blocks its thread in the kernel while input arrives in quick
// succession. That takes one system call per message, where Go's poller takes four or more.
//
// A blocked thread occupies one of Go's GOMAXPROCS processors and keeps the runtime's monitor thread
// awake. The reader therefore falls back to Conn.Read when input is infrequent, or if no processor
// would remain free. The read deadline may be noticed a few milliseconds late.
func (c *Conn) BurstReader() io.Reader {
	if c.Control(allowBlocking) != nil {
		return c
	}
	return &burstReader{conn: c, processors: runtime.GOMAXPROCS(0)}
}

// allowBlocking makes a read without MSG_DONTWAIT block for up to burstGap.
func allowBlocking(fd int) error {
	limit := unix.NsecToTimeval(int64(burstGap))
	if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &limit); err != nil {
		return err
	}
	return unix.SetNonblock(fd, false)
}

type burstReader struct {
	conn       *Conn
	quick      int // consecutive reads that took less than burstGap, up to burstReads
	processors int
	blocker    Blocker
}

func (r *burstReader) Read(p []byte) (n int, err error) {
	began := time.Now()
	if r.quick == burstReads {
		if n, err = r.block(p, began); n > 0 || err != nil {
			return n, err
		}
	}
	n, err = r.conn.Read(p)
	if r.quick = min(r.quick+1, burstReads); time.Since(began) >= burstGap {
		r.quick = 0
	}
	return n, err
}

// block does a blocking read that waits for up to burstGap. It returns 0 without reading if blocking
// would leave none of Go's GOMAXPROCS processors free.
func (r *burstReader) block(p []byte, now time.Time) (int, error) {
	r.blocker.SetActive(true)
	defer r.blocker.SetActive(false)
	if int(blockers.Load()) >= r.processors {
		return 0, nil
	}
	r.blocker.Yield(now)
	return r.conn.receive(p, 0)
}
