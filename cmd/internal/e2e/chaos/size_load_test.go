package chaos

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/client"
)

// dataset is many values of one size: string keys, or the fields of one hash. The value of an item
// follows from its number and its version, so a count of writes is enough to check them all.
type dataset struct {
	hash      string // "": the items are keys
	items     int
	valueSize int
}

func (d dataset) name(item int) string { return fmt.Sprintf("key:%012d", item) }

// value does not compress.
func (d dataset) value(item, version int) string {
	random := rand.NewPCG(uint64(item), uint64(version))
	b := make([]byte, 0, d.valueSize+8)
	for len(b) < d.valueSize {
		b = binary.LittleEndian.AppendUint64(b, random.Uint64())
	}
	return string(b[:d.valueSize])
}

// command begins a request with the verb that fits the dataset.
func (d dataset) command(forKeys, forHash string) []string {
	if d.hash == "" {
		return []string{forKeys}
	}
	return []string{forHash, d.hash}
}

// datasetBatch is the number of items in a request that fills or checks a dataset.
const datasetBatch = 1000

// steadyWriters overwrite the items of a dataset in turn at a fixed rate, and catch up after a pause.
type steadyWriters struct {
	dataset
	t       *testing.T
	addr    string
	acked   []atomic.Int64 // by writer; writer w of n owns the items w, w+n, w+2n …
	slowest atomic.Int64   // the longest wait for a reply, ns
	stop    func()
}

func (w *steadyWriters) dial(addr string) *client.Conn {
	conn, err := client.Dial(w.t.Context(), addr, client.Options{Timeout: 2 * time.Minute})
	if err != nil {
		w.t.Fatal(err)
	}
	return conn
}

// fillDataset writes version 0 of every item, and returns that many writers for it.
func fillDataset(t *testing.T, addr string, d dataset, writers int) *steadyWriters {
	d.items -= d.items % writers
	w := &steadyWriters{dataset: d, t: t, addr: addr, acked: make([]atomic.Int64, writers)}
	conn := w.dial(w.addr)
	defer conn.Close()
	for from := 0; from < d.items; from += datasetBatch {
		request := d.command("MSET", "HSET")
		for item := from; item < min(from+datasetBatch, d.items); item++ {
			request = append(request, d.name(item), d.value(item, 0))
		}
		if _, err := conn.Do(t.Context(), request...); err != nil {
			t.Fatalf("%s of item %d: %v", request[0], from, err)
		}
	}
	return w
}

// start writes rate items a second until stop is called. Any error fails the test.
func (w *steadyWriters) start(rate int) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	for writer := range w.acked {
		conn := w.dial(w.addr)
		running.Go(func() {
			defer conn.Close()
			if err := w.write(ctx, conn, writer, float64(rate)/float64(len(w.acked))); err != nil {
				w.t.Errorf("a client saw an error: %v", err)
			}
		})
	}
	w.stop = func() { cancel(); running.Wait() }
	w.t.Cleanup(w.stop)
}

func (w *steadyWriters) write(ctx context.Context, conn *client.Conn, writer int, rate float64) error {
	const maxPipeline = 100
	for began := time.Now(); ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		done := int(w.acked[writer].Load())
		due := min(int(time.Since(began).Seconds()*rate)-done, maxPipeline)
		sent := time.Now()
		for n := done; n < done+due; n++ {
			turn := n*len(w.acked) + writer
			item := turn % w.items
			conn.Send(append(w.command("SET", "HSET"), w.name(item), w.value(item, 1+turn/w.items))...)
		}
		for range due {
			if v, err := conn.Receive(w.t.Context()); err != nil || v.Err() != nil {
				return cmp.Or(err, v.Err())
			}
			w.acked[writer].Add(1)
		}
		for wait := int64(time.Since(sent)); ; {
			if old := w.slowest.Load(); wait <= old || w.slowest.CompareAndSwap(old, wait) {
				break
			}
		}
	}
	return nil
}

// written returns the number of acknowledged writes.
func (w *steadyWriters) written() (n int64) {
	for i := range w.acked {
		n += w.acked[i].Load()
	}
	return n
}

// takePause returns the longest wait for a reply since the last call.
func (w *steadyWriters) takePause() time.Duration { return time.Duration(w.slowest.Swap(0)) }

// version returns how many writes of an item were acknowledged.
func (w *steadyWriters) version(item int) int {
	writers := len(w.acked)
	owned := w.items / writers
	return (int(w.acked[item%writers].Load()) + owned - 1 - item/writers) / owned
}

// wrongAt reads every item from a node, and counts those without their last acknowledged value.
func (w *steadyWriters) wrongAt(node string) (wrong int) {
	conn := w.dial(node)
	defer conn.Close()
	for from := 0; from < w.items; from += datasetBatch {
		request, n := w.command("MGET", "HMGET"), min(datasetBatch, w.items-from)
		for i := range n {
			request = append(request, w.name(from+i))
		}
		v, err := conn.Do(w.t.Context(), request...)
		if err != nil || len(v.Elems) != n {
			w.t.Fatalf("%s at %s: %d values, %v", request[0], node, len(v.Elems), err)
		}
		for i, e := range v.Elems {
			if e.Text != w.value(from+i, w.version(from+i)) {
				wrong++
			}
		}
	}
	return wrong
}
