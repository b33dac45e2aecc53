package engine

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/netio/clustertest"
)

var (
	orderRounds    = flag.Int("order.rounds", 2, "rounds of slot moves in TestClusterKeepsOrderUnderLoad")
	orderFailovers = flag.Bool("order.failovers", false, "end each of those rounds with CLUSTER FAILOVER")
)

// orderStep is a request together with its effect on a model of the client's keys.
type orderStep struct {
	args  []string
	apply func(values map[string]int) (reply string)
}

// randomOrderStep returns a request for the keys a and b, which share a slot.
func randomOrderStep(random *rand.Rand, a, b string) orderStep {
	incr := func(v map[string]int) string { v[a]++; return strconv.Itoa(v[a]) }
	n := random.IntN(1 << 20)
	steps := []orderStep{
		{[]string{"INCR", a}, incr},
		{[]string{"EVAL", "return redis.call('incr', KEYS[1])", "2", a, b}, incr},
		{[]string{"GET", a}, func(v map[string]int) string { return strconv.Itoa(v[a]) }},
		{[]string{"MGET", a, b}, func(v map[string]int) string { return fmt.Sprint([]int{v[a], v[b]}) }},
		{[]string{"MSET", a, strconv.Itoa(n), b, "0"}, func(v map[string]int) string { v[a], v[b] = n, 0; return "OK" }},
		{[]string{"ECHO", a}, func(map[string]int) string { return a }},
	}
	return steps[random.IntN(len(steps))]
}

// checkOrder sends random pipelines until ctx is done, and compares every reply with the model.
func checkOrder(ctx context.Context, c *conn, seed uint64, pairs [][2]string) {
	random, values := rand.New(rand.NewPCG(seed, 0)), map[string]int{}
	sent, notApplied := 0, 0
	for ctx.Err() == nil {
		steps := make([]orderStep, 1+random.IntN(64))
		for i := range steps {
			pair, first := pairs[random.IntN(len(pairs))], random.IntN(2)
			steps[i] = randomOrderStep(random, pair[first], pair[1-first])
			c.Send(steps[i].args...)
		}
		for _, step := range steps {
			v, err := c.Receive(c.ctx)
			if got := text(v); strings.HasPrefix(got, "-NOTAPPLIED ") {
				notApplied++
			} else if want := step.apply(values); got != want {
				c.t.Errorf("%q: got %q (%v), want %q", step.args, got, err, want)
				return
			}
		}
		sent += len(steps)
		time.Sleep(time.Millisecond) // limits the load
	}
	c.t.Logf("%d requests, %d of them not applied", sent, notApplied)
}

// Every reply is the one that a single server would give, as if the requests answered -NOTAPPLIED had
// not been sent.
func TestClusterKeepsOrderUnderLoad(t *testing.T) {
	t.Parallel()
	r := newRouting(t, clustertest.Start(t, 2, 1), "--hold-timeout", "1m")
	tags, firstKeys := []string{r.tag(t, r.a), r.tag(t, r.b)}, map[string][]string{}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for seed := range uint64(3) {
		c := connect(t, r.addr)
		var pairs [][2]string
		for _, tag := range tags {
			a, b := fmt.Sprint(tag, seed, "a"), fmt.Sprint(tag, seed, "b")
			c.want("OK", "MSET", a, "0", b, "0")
			pairs, firstKeys[tag] = append(pairs, [2]string{a, b}), append(firstKeys[tag], a)
		}
		clients.Go(func() { checkOrder(ctx, c, seed, pairs) })
	}
	for round := 0; round < *orderRounds && !t.Failed(); round++ {
		for _, tag := range tags {
			slot, masters := r.Slot(tag), r.Masters()
			to := masters[0]
			if to == r.Owner(slot) {
				to = masters[1]
			}
			move := r.BeginMove(slot, to)
			for _, key := range firstKeys[tag] {
				move.Keys(key)
			}
			move.Finish()
			r.awaitOwner(t, slot, to)
		}
		if *orderFailovers {
			r.Failover(r.ReplicaOf(r.Masters()[round%2]))
		}
	}
}

// awaitOwner waits until the proxy routes a slot to the given master.
func (r *routing) awaitOwner(t *testing.T, slot int, master *clustertest.Node) {
	t.Helper()
	r.await(t, "the proxy knows the slot's owner", 1, func(r *router) int {
		if sh := r.view.owner(slot); sh != nil && sh.topology.Master.Addr == master.Addr {
			return 1
		}
		return 0
	})
}
