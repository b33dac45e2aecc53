package stateful

import "time"

const (
	waitLimit  = time.Second
	timerSlack = 10 * time.Millisecond
)

// wait checks that WAIT counts only replicas that exist, and that it does not give up early. It also asks for too many,
// so that faults find it blocked.
func wait(v *visit) {
	c, replicas := v.dial(nil), v.clients.target.Replicas
	for v.next() {
		c.do("INCR", v.key("counter"))
		v.pause()
		wanted := 1 + v.r.IntN(replicas()+1)
		got := int(c.do("WAIT", wanted, waitLimit.Milliseconds()).Int)
		took := time.Since(c.sent)
		v.expect(got <= replicas(), "WAIT counts %d of %d replicas", got, replicas())
		v.expect(got >= wanted || took >= waitLimit-timerSlack, "%v gave up after %v with %d replicas", c.request, took, got)
	}
}
