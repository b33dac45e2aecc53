package stateful

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	shortestPause = 50 * time.Millisecond // enough for a request to reach the master
	longestPause  = time.Second
	timeFormat    = "04:05.000"
)

// visit is one run of a client at one endpoint. After its first failure, requests and checks do nothing, so the
// clients need not handle errors.
type visit struct {
	clients        *Clients
	name, endpoint string
	r              *rand.Rand
	began          time.Time
	conns          []*conn
	round          int64 // counts from 1
	err            error
}

func (c *Clients) newVisit(name string, r *rand.Rand) *visit {
	return &visit{clients: c, name: name, endpoint: oneOf(r, c.target.Endpoints()...), r: r, began: time.Now()}
}

func (v *visit) String() string {
	return fmt.Sprintf("client %s, connected to %s since %s", v.name, v.endpoint, v.began.Format(timeFormat))
}

// key returns a name that no late request of an earlier visit can touch.
func (v *visit) key(suffix string) string { return "stateful:" + v.name + ":" + suffix }

// next reports whether another round begins.
func (v *visit) next() bool {
	if !slices.Contains(v.clients.target.Endpoints(), v.endpoint) {
		v.end(errors.New("the endpoint is no longer in use"))
	}
	v.round++
	return v.err == nil && (v.round == 1 || !v.clients.stopping.Load())
}

// pause gives faults the time to strike while the client's state matters.
func (v *visit) pause() {
	if v.err != nil {
		return
	}
	d := shortestPause
	if !v.clients.stopping.Load() {
		d += time.Duration(v.r.Int64N(int64(longestPause - shortestPause)))
	}
	time.Sleep(d)
}

// end ends the visit without a finding, unless err is nil.
func (v *visit) end(err error) {
	if v.err == nil {
		v.err = err
	}
}

func (v *visit) close() {
	if log := v.clients.target.Log; log != nil {
		log.Info("visit ends", "client", v.name, "rounds", v.round-1, "error", v.err)
	}
	for _, c := range v.conns {
		c.wire.Close()
	}
}
