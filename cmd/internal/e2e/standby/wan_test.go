package standby

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

const (
	wanDelay = 50 * time.Millisecond // in each direction
	wanMTU   = 9000
	wanQueue = 8192 // packets under way in each direction
)

// wan carries IP packets between two sites, with a delay. Unlike a harness.Relay it leaves the addresses as they
// are, so it also delays connections to the nodes that a group reports, and a cut is silent.
type wan struct {
	budget atomic.Int64 // bytes until the line is cut
	copies atomic.Int64 // packets that announce a snapshot
}

// joinSites connects two sites until the test ends.
func joinSites(t *testing.T, a, b *site) *wan {
	w := new(wan)
	w.heal()
	var carrying sync.WaitGroup
	t.Cleanup(carrying.Wait)
	atA, atB := openTunnel(t, a, b), openTunnel(t, b, a)
	carrying.Go(func() { w.carry(atA, atB) })
	carrying.Go(func() { w.carry(atB, atA) })
	return w
}

// openTunnel returns a TUN device that receives the packets of one site for another.
func openTunnel(t *testing.T, from, to *site) *os.File {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	testkit.Require(t, "netns", err)
	request, err := unix.NewIfreq("wan")
	if err == nil {
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	}
	if err != nil {
		t.Fatal(err)
	}
	device := os.NewFile(uintptr(fd), "wan")
	t.Cleanup(func() { device.Close() })
	harness.MustRun(t, "ip", "link", "set", "wan", "netns", from.namespace)
	from.shell(fmt.Sprintf("ip link set wan mtu %d txqueuelen %d up && ip route add %s/28 dev wan", wanMTU, wanQueue, to.ip(0)))
	return device
}

func (w *wan) carry(from, to *os.File) {
	type packet struct {
		due  time.Time
		data []byte
	}
	queue := make(chan packet, wanQueue)
	go func() {
		defer close(queue)
		buf := make([]byte, wanMTU)
		for {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			queue <- packet{time.Now().Add(wanDelay), bytes.Clone(buf[:n])}
		}
	}()
	for p := range queue {
		time.Sleep(time.Until(p.due))
		if w.budget.Add(-int64(len(p.data))) <= 0 {
			continue
		}
		if bytes.Contains(p.data, []byte("+FULLRESYNC ")) {
			w.copies.Add(1)
		}
		_, _ = to.Write(p.data) // TCP repeats a lost packet
	}
}

func (w *wan) cutAfter(bytes int64) { w.budget.Store(bytes) }
func (w *wan) cut()                 { w.cutAfter(0) }
func (w *wan) heal()                { w.cutAfter(math.MaxInt64) }
func (w *wan) isCut() bool          { return w.budget.Load() <= 0 }

// forbidCopies fails the test if another snapshot is sent before it ends.
func (w *wan) forbidCopies(t *testing.T) {
	before := w.copies.Load()
	if before == 0 {
		t.Fatal("the first copy was not noticed")
	}
	t.Cleanup(func() {
		if n := w.copies.Load() - before; n > 0 {
			t.Errorf("%d more copies were sent", n)
		}
	})
}
