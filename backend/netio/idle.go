package netio

import "time"

// activity detects idle connections by sampling, so that reads and writes need not read the clock.
type activity struct {
	seen    bool  // bytes were received or written since the last sample
	untaken int   // output bytes that the kernel had not accepted at the last sample; a change shows that the peer is reading a long reply
	at      int64 // time of the last sample that found activity, in ns since sampleBase; 0: there was no sample
}

var sampleBase = time.Now()

// sampleJitter is the granularity to which idle times are rounded. Without rounding, a sample taken
// slightly early would delay an idle timeout by a whole sampling period.
const sampleJitter = 20 * time.Millisecond

// SampleIdle returns for how long no bytes have moved in either direction. The owner calls it periodically;
// the result is too short by up to one period.
func (c *Conn) SampleIdle(now time.Time) time.Duration {
	a, at := &c.activity, int64(now.Sub(sampleBase))
	untaken := c.Untaken()
	unflushed := c.Unsent() > untaken // closing the connection now would drop a reply that is about to leave
	if a.seen || unflushed || a.at == 0 || a.untaken != untaken {
		*a = activity{untaken: untaken, at: at}
	}
	return time.Duration(at - a.at).Round(sampleJitter)
}

// SetKeepAlive replaces Options.KeepAlive for the clients that connect from now on. It may be called from any
// goroutine.
func (s *Server) SetKeepAlive(idle time.Duration) { s.keepAlive.Store(int64(idle)) }

func (s *Server) keepAliveIdle() time.Duration { return time.Duration(s.keepAlive.Load()) }
