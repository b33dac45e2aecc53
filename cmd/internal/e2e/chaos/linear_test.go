package chaos

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

// operation on one register: a write of a value nobody else writes, or a read.
type operation struct {
	key   int
	write bool
	value int
	via   string // optional: the command and the proxy, for error messages
}

// register is what linearizability means for one key: a read shows the newest
// write.
var register = porcupine.Model{
	Partition: func(all []porcupine.Operation) [][]porcupine.Operation {
		byKey := make(map[int][]porcupine.Operation)
		for _, o := range all {
			byKey[o.Input.(operation).key] = append(byKey[o.Input.(operation).key], o)
		}
		var parts [][]porcupine.Operation
		for _, part := range byKey {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() any { return 0 },
	Step: func(state, input, output any) (bool, any) {
		if o := input.(operation); o.write {
			return true, o.value
		}
		return output.(int) == state.(int), state
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("%+v → %v", input, output) },
}

// TestReadsThroughOneProxyAreLinearizable checks linearizability when replicas serve the reads:
// each client sees every result that any client of the same proxy has received.
func TestReadsThroughOneProxyAreLinearizable(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	c := harness.StartCluster(t, harness.Fast+"--proxy.event-loops 2")
	for run := range *harness.ChaosRuns {
		c.AwaitHealthy()
		h := startHistory(t, c.Proxy(), fmt.Sprintf("linear:%d", run))
		h.awaitMore(500)
		e := c.Epoch()
		c.Kill(c.Master())
		c.AwaitEpochPast(e)
		h.awaitMore(500)
		h.check()
	}
}

// TestStrongReadsAreLinearizable checks strong reads through two proxies while masters are killed
// and frozen. A replaced master that resumes must not return stale data.
func TestStrongReadsAreLinearizable(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	c := harness.StartCluster(t, harness.Fast+"--consistency strong --proxies 2")
	for run := range *harness.ChaosRuns {
		for _, freeze := range []bool{false, true} {
			c.AwaitHealthy()
			h := startHistoryOf(t, harness.AddressesOf(c.State().Proxies), fmt.Sprintf("strong:%d:%v", run, freeze))
			h.awaitMore(500)
			e, m := c.Epoch(), c.Master()
			if freeze {
				s := &harness.Scenario{Cluster: c}
				s.Freeze(m)
				c.AwaitEpochPast(e)
				harness.Sleep(100)
				s.Thaw()
			} else {
				c.Kill(m)
				c.AwaitEpochPast(e)
			}
			harness.Sleep(300) // a resumed master gets the chance to answer
			h.awaitMore(100)
			h.check()
		}
	}
}

// history is what a number of clients did and saw.
type history struct {
	*mixed
	mu      sync.Mutex
	all     []porcupine.Operation
	began   time.Time
	shownAt sync.Map // by value: when a node first showed it to a client without a proxy
}

// newHistory returns a history that has no clients yet.
func newHistory(t *testing.T, addrs []string) *history {
	m := &mixed{t: t, addrs: addrs}
	m.running, m.stop = context.WithCancel(t.Context())
	t.Cleanup(func() { m.stop(); m.users.Wait() })
	return &history{mixed: m, began: time.Now()}
}

func (h *history) now() int64 { return int64(time.Since(h.began)) }

func (h *history) add(op porcupine.Operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all = append(h.all, op)
}

func startHistory(t *testing.T, addr, prefix string) *history {
	return startHistoryOf(t, []string{addr}, prefix)
}

// startHistoryOf is startHistory for clients of several proxies. Those of the first
// only read: where the master is cut off together with that proxy, no write that
// waits for confirmation holds their replies up.
func startHistoryOf(t *testing.T, addrs []string, prefix string) *history {
	const clients, keys = 9, 4
	h := newHistory(t, addrs)
	for i := range clients {
		n := 0
		h.run(i, func(u *user) {
			n++
			o := operation{key: u.random.IntN(keys), write: u.random.IntN(2) == 0, value: n*clients + i}
			if len(addrs) > 1 && i%len(addrs) == 0 {
				o.write = false
			}
			key := fmt.Sprintf("%s:%d", prefix, o.key)
			op := porcupine.Operation{ClientId: i, Input: o, Output: 0, Call: h.now()}
			var v resp.Value
			var err error
			if o.write {
				_, err = u.do("SET", key, strconv.Itoa(o.value))
			} else if v, err = u.do("GET", key); err == nil {
				op.Output, _ = strconv.Atoi(v.Text)
			}
			op.Return = h.now()
			switch {
			case err == nil:
			case o.write && (errors.Is(err, errUnknown) || strings.HasPrefix(err.Error(), "NOACKS ")):
				op.Return = math.MaxInt64
			default: // had no effect, or nobody saw it
				return
			}
			h.add(op)
		})
	}
	return h
}

// awaitMore waits until the clients have completed n more operations.
func (h *history) awaitMore(n int) {
	h.t.Helper()
	awaitCount(h.t, "operations complete", h.length, h.length()+int64(n))
}

func (h *history) length() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return int64(len(h.all))
}

func (h *history) check() {
	h.t.Helper()
	h.stop()
	h.users.Wait()
	for i, op := range h.all {
		if o := op.Input.(operation); o.write {
			if at, ok := h.shownAt.Load(o.value); ok {
				h.all[i].Return = min(op.Return, at.(int64))
			}
		}
	}
	if stale := staleReads(h.all); len(stale) > 0 {
		h.t.Errorf("%d of %d operations are stale reads, such as:\n%s", len(stale), len(h.all), strings.Join(stale[:min(3, len(stale))], "\n"))
		return
	}
	result, info := porcupine.CheckOperationsVerbose(register, h.all, 20*time.Second)
	h.t.Logf("%d operations: %s", len(h.all), result)
	if result == porcupine.Illegal {
		file := h.t.ArtifactDir() + "/history.html"
		porcupine.VisualizePath(register, info, file)
		h.t.Errorf("no order of the operations explains what the clients saw; see %s", file)
	}
}

// staleReads describes the reads that returned a value although, before they began, a later one had been acknowledged
// or shown. Porcupine finds these too, but may take long, and does not say which operation is at fault.
func staleReads(all []porcupine.Operation) (found []string) {
	valueOf := func(op porcupine.Operation) int {
		if o := op.Input.(operation); o.write {
			return o.value
		}
		return op.Output.(int)
	}
	writes := map[int]porcupine.Operation{0: {}} // by value; 0 is the initial one
	for _, op := range all {
		if op.Input.(operation).write {
			writes[valueOf(op)] = op
		}
	}
	for _, ops := range register.Partition(all) {
		for _, read := range ops {
			write, recorded := writes[valueOf(read)]
			if read.Input.(operation).write || !recorded {
				continue
			}
			written := write.Return
			at := slices.IndexFunc(ops, func(op porcupine.Operation) bool {
				return op.Return < read.Call && op.Return > written && writes[valueOf(op)].Call > written
			})
			if at >= 0 {
				found = append(found, fmt.Sprintf("at %v, %+v returned %d; %v earlier, %+v was known to have the later value %d",
					time.Duration(read.Call), read.Input, valueOf(read), time.Duration(read.Call-ops[at].Return), ops[at].Input, valueOf(ops[at])))
			}
		}
	}
	return found
}
