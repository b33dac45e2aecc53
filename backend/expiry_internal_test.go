package backend

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"holdfast/backend/internal/role"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
)

func TestPaceOfTheTimer(t *testing.T) {
	for _, tc := range []struct {
		hz      int
		dynamic bool
		clients int
		want    int
	}{{10, true, 2000, 10}, {10, true, 3000, 20}, {10, true, 10_000, 80}, {10, false, 10_000, 10}, {0, true, 0, 1}, {1000, true, 0, 500}, {400, true, 1 << 20, 500}} {
		cfg := &conf.NodeConfig{Hz: tc.hz, DynamicHz: tc.dynamic}
		if got := cronFrequency(cfg, tc.clients); got != tc.want {
			t.Errorf("hz %d with %d clients, dynamic %v: %d turns, want %d", tc.hz, tc.clients, tc.dynamic, got, tc.want)
		}
	}
}

// A writable replica finds its own expired keys at once, however many live beside them.
func TestOwnKeysExpireBesideLongLivedOnes(t *testing.T) {
	const long, short = 20 * expireSlice, expireSlice / 2
	n := atRest(t)
	n.Role.Kind, n.DataNow = role.Replica, 1000
	n.Store.SetNow(n.DataNow)
	for i := range long + short {
		expire := int64(1_000_000)
		if i >= long {
			expire = 2000
		}
		_ = n.Store.DB(0).Set(fmt.Append(nil, i), nil, expire)
	}
	for n.expireOwn() {
	}
	n.DataNow = 3000
	n.Store.SetNow(n.DataNow)
	if more := n.expireOwn(); more || n.Store.Len() != long || len(n.expiry.own.queue) != long {
		t.Errorf("one step has left %d keys, and tracks %d, want %d", n.Store.Len(), len(n.expiry.own.queue), long)
	}
	n.Store.FlushAll()
	for n.expireOwn() {
	}
	if left := n.expiry.own.byName.Len(); left > 0 {
		t.Errorf("%d keys are tracked after a flush", left)
	}
}

// BenchmarkExpiry lets 10,000 keys a second expire beside a million that live for a day. It reports how late they are
// deleted and announced, and the size of the index.
func BenchmarkExpiry(b *testing.B) {
	const long, perBatch, period = 1_000_000, 100, 10 * time.Millisecond
	n := atRest(b)
	n.Unit.Leads = true
	n.tick()
	db := n.Store.DB(0)
	for i := range long {
		_ = db.Set(fmt.Append(nil, i), nil, n.DataNow+24*time.Hour.Milliseconds())
	}
	_, index := db.Overhead()
	var late []int64
	deadlines := map[string]int64{}
	n.Store.Hooks.Expired = func(db int, key []byte) {
		n.expired(db, key)
		late = append(late, time.Now().UnixMilli()-deadlines[string(key)])
	}
	n.Tasks.Go(n.cron)
	n.Tasks.Go(n.upkeep.Run)
	ticker := time.NewTicker(period)
	defer ticker.Stop()
	for b.Loop() {
		expire := (<-ticker.C).Add(time.Second).UnixMilli()
		n.Mu.Lock()
		for range perBatch {
			key := fmt.Sprint("short", len(deadlines))
			deadlines[key] = expire
			_ = db.Set([]byte(key), nil, expire)
		}
		n.rest.disturb()
		n.Mu.Unlock()
	}
	testkit.Eventually(b, "the short-lived keys are deleted", func() bool {
		n.Mu.Lock()
		defer n.Mu.Unlock()
		return db.Len() == long
	})
	slices.Sort(late)
	b.ReportMetric(float64(late[len(late)*99/100]), "p99-ms-late")
	b.ReportMetric(float64(index)/long, "index-B/key")
}
