package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"runtime"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
)

// links replaces the bridge between the hosts with a simulated wide-area network that delays,
// drops and duplicates frames.
type links struct {
	quality atomic.Pointer[quality]
	sockets []int // one raw socket per veth pair
}

type quality struct {
	delay, jitter  time.Duration
	lost, doubled  float64 // fractions of all frames
	bytesPerSecond int     // of one direction of a link; 0: any
}

// queueOfALink is how many frames wait for a slow link. More are lost, as in a router.
const queueOfALink = 500

type lateFrame struct {
	due   time.Time
	bytes []byte
}

// startLinks detaches the veth pairs from the bridge, and adds one for the clients in the hub.
func startLinks(t *testing.T, hub string) *links {
	script := "ip link add hub0 type veth peer name cable0 && ip addr del 192.0.2.254/24 dev br0 && ip addr add 192.0.2.254/24 dev hub0 && ip link set hub0 up && ip link set cable0 up"
	for i := 1; i <= hosts; i++ {
		script += fmt.Sprintf(" && ip link set cable%d nomaster", i)
	}
	if out, err := exec.Command("sh", "-c", script).CombinedOutput(); err != nil {
		t.Fatalf("taking the bridge away: %v: %s", err, out)
	}
	sumInSoftware(t, "/proc/self/ns/net", "hub0")
	for i := 1; i <= hosts; i++ {
		sumInSoftware(t, "/run/netns/"+hostName(hub, i), "eth0")
	}
	l := new(links)
	l.quality.Store(&quality{})
	for i := 0; i <= hosts; i++ {
		l.sockets = append(l.sockets, rawSocket(t, fmt.Sprint("cable", i)))
	}
	for from := range l.sockets {
		go l.forward(t.Context(), from)
	}
	return l
}

// sumInSoftware turns off checksum and segmentation offload, because a veth pair has no hardware
// to perform them.
func sumInSoftware(t *testing.T, namespace, name string) {
	failed := make(chan error)
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with the goroutine
		failed <- func() error {
			ns, err := os.Open(namespace)
			if err != nil {
				return err
			}
			defer ns.Close()
			if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err != nil {
				return err
			}
			fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
			if err != nil {
				return err
			}
			defer unix.Close(fd)
			off := struct{ command, value uint32 }{unix.ETHTOOL_STXCSUM, 0}
			request := struct {
				name [unix.IFNAMSIZ]byte
				data unsafe.Pointer
				_    [16]byte
			}{data: unsafe.Pointer(&off)}
			copy(request.name[:], name)
			if _, _, e := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request))); e != 0 {
				return e
			}
			return nil
		}()
	}()
	if err := <-failed; err != nil {
		t.Fatalf("%s in %s: %v", name, namespace, err)
	}
}

func rawSocket(t *testing.T, name string) int {
	i, err := net.InterfaceByName(name)
	if err != nil {
		t.Fatal(err)
	}
	const all = unix.ETH_P_ALL<<8&0xff00 | unix.ETH_P_ALL>>8 // in network order
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, all)
	if err == nil {
		err = unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: i.Index})
	}
	if err == nil {
		err = unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1)
	}
	if err == nil {
		err = unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Usec: 100_000})
	}
	if err != nil {
		t.Fatalf("listening to %s: %v", name, err)
	}
	return fd
}

// forward copies the frames from one veth pair to all others. Only the addressed host accepts
// them.
func (l *links) forward(ctx context.Context, from int) {
	queues := make([]chan lateFrame, len(l.sockets))
	free := make([]time.Time, len(l.sockets)) // when a slow link has sent what it has
	for to := range l.sockets {
		if to != from {
			queues[to] = make(chan lateFrame, queueOfALink)
			go l.deliver(ctx, to, queues[to])
		}
	}
	buf, random := make([]byte, 1<<16), rand.New(rand.NewPCG(*chaosSeed, uint64(from)))
	for ctx.Err() == nil {
		n, _, err := unix.Recvfrom(l.sockets[from], buf, 0)
		if err != nil {
			continue // usually a read timeout
		}
		frame := append([]byte(nil), buf[:n]...)
		now, q := time.Now(), *l.quality.Load()
		for to, queue := range queues {
			if queue == nil || random.Float64() < q.lost {
				continue
			}
			if free[to].Before(now) {
				free[to] = now
			}
			if q.bytesPerSecond > 0 {
				free[to] = free[to].Add(time.Duration(n) * time.Second / time.Duration(q.bytesPerSecond))
			}
			late := lateFrame{free[to].Add(q.delay + time.Duration(random.Float64()*float64(q.jitter))), frame}
			copies := 1
			if random.Float64() < q.doubled {
				copies = 2
			}
			for range copies {
				select {
				case queue <- late:
				default:
				}
			}
		}
	}
}

func (l *links) deliver(ctx context.Context, to int, frames <-chan lateFrame) {
	for {
		select {
		case f := <-frames:
			time.Sleep(time.Until(f.due))
			_, _ = unix.Write(l.sockets[to], f.bytes)
		case <-ctx.Done():
			return
		}
	}
}

// linkStories run one after the other, as many as there are runs.
var linkStories = []struct {
	name string
	quality
}{
	{"late, 1 of 100 frames lost, 1 of 50 doubled", quality{delay: 5 * time.Millisecond, jitter: 20 * time.Millisecond, lost: 0.01, doubled: 0.02}},
	{"1 of 50 frames lost", quality{lost: 0.02}},
	{"200 KB/s", quality{bytesPerSecond: 200 << 10}},
	{"20 ms one way", quality{delay: 20 * time.Millisecond}},
	{"50 ms one way", quality{delay: 50 * time.Millisecond}},
	{"100 ms one way", quality{delay: 100 * time.Millisecond}},
}

// TestBadLinks runs a group over links of varying quality. The group keeps its master until that
// host is isolated, and loses no acknowledged write.
func TestBadLinks(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	inNetwork(t, func(t *testing.T, hub string) {
		l := startLinks(t, hub)
		n := startNetwork(t, hub)
		for _, story := range linkStories[:min(*harness.ChaosRuns, len(linkStories))] {
			t.Log(story.name)
			l.quality.Store(&story.quality)
			s := harness.NewScenario(n.Cluster, load.VerifiedOptions{Clients: 9, Reads: 0.3}, n.admins...)
			e := s.Epoch()
			s.AwaitWrites(200)
			if now := s.Epoch(); now != e {
				t.Error("the master was replaced, though all hosts reach each other")
			}
			n.isolate(hostOf(s.Master()))
			s.AwaitEpochPast(e)
			s.AwaitWrites(20)
			n.healAll()
			s.Verify()
			if t.Failed() {
				return
			}
		}
	})
}
