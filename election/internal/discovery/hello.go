package discovery

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
)

// A hello is the message "holdfast new|member GROUP RAFT-ADDRESS". It uses the channel of Redis
// Sentinel, which existing ACL rules allow. Redis Sentinel ignores messages of this form.
const helloChannel = "__sentinel__:hello"

const (
	helloInterval = 500 * time.Millisecond // between the hellos of a new sentinel, and between attempts to subscribe
	helloLifetime = 10 * time.Second       // how long an address is remembered
	idleLimit     = 5 * time.Minute        // a silent subscription is renewed, in case its connection is dead
	maxHeard      = 64                     // addresses
	maxHello      = 4 << 10                // bytes
)

// Node is a node through which the sentinels of a group find each other.
type Node struct{ Group, Addr, User, Password string }

// hellos exchanges hello messages. Members only answer new sentinels, so a complete cluster adds
// nothing to the replication stream.
type hellos struct {
	self     string // raft address
	tls      *tls.Config
	isMember func() bool

	running map[Node]context.CancelFunc // used only by the goroutine that calls follow
	wg      sync.WaitGroup

	mu       sync.Mutex
	heard    map[string]time.Time // the last hello, by raft address
	failures map[Node]error
}

// follow keeps a subscription at exactly the given nodes, until ctx ends.
func (h *hellos) follow(ctx context.Context, nodes []Node) {
	before := h.running
	h.running = make(map[Node]context.CancelFunc, len(nodes))
	for _, n := range nodes {
		if cancel := before[n]; cancel != nil {
			h.running[n] = cancel
			delete(before, n)
		} else if h.running[n] == nil {
			ctx, cancel := context.WithCancel(ctx)
			h.running[n] = cancel
			h.wg.Go(func() { h.keepSubscribed(ctx, n) })
		}
	}
	for _, cancel := range before {
		cancel()
	}
}

func (h *hellos) keepSubscribed(ctx context.Context, n Node) {
	defer h.noteFailure(n, nil)
	for ctx.Err() == nil {
		h.noteFailure(n, h.subscribe(ctx, n))
		sleep(ctx, helloInterval)
	}
}

// subscribe receives and answers hellos at one node, until a connection fails.
func (h *hellos) subscribe(ctx context.Context, n Node) error {
	conn, err := h.request(ctx, n, "SUBSCRIBE", helloChannel)
	if err != nil {
		return err
	}
	var publisher sync.WaitGroup
	defer publisher.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { conn.Close() })
	asked := make(chan struct{}, 1)
	publisher.Go(func() { h.publish(ctx, n, asked) })
	for {
		v, err := conn.Receive(ctx)
		if err != nil {
			return err
		}
		if h.receive(n.Group, v) && len(asked) == 0 {
			asked <- struct{}{}
		}
	}
}

// publish sends hellos: regularly while this sentinel is new, and afterwards only when asked.
func (h *hellos) publish(ctx context.Context, n Node, asked <-chan struct{}) {
	for ; ctx.Err() == nil; sleep(ctx, helloInterval) {
		kind := "new"
		if h.isMember() {
			select {
			case <-asked:
				kind = "member"
			case <-ctx.Done():
				return
			}
		}
		conn, err := h.request(ctx, n, "PUBLISH", helloChannel, strings.Join([]string{"holdfast", kind, n.Group, h.self}, " "))
		if h.noteFailure(n, err); err == nil {
			conn.Close()
		}
	}
}

// request runs a command on a new connection, and returns the connection.
func (h *hellos) request(ctx context.Context, n Node, args ...string) (*client.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := client.Dial(ctx, n.Addr, client.Options{TLS: h.tls, Timeout: idleLimit, MaxReply: maxHello})
	if err != nil {
		return nil, err
	}
	_, _ = conn.LogIn(ctx, n.User, n.Password) // a node without a password refuses AUTH, so only the next reply counts
	if _, err := conn.Do(ctx, args...); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// receive records the sender of a hello, and reports whether it is a new sentinel.
func (h *hellos) receive(group string, message resp.Value) (isNew bool) {
	if len(message.Elems) != 3 {
		return false
	}
	words := strings.Fields(message.Elems[2].Text)
	if len(words) != 4 || words[0] != "holdfast" || words[2] != group || words[3] == h.self {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, known := h.heard[words[3]]; known || len(h.heard) < maxHeard {
		h.heard[words[3]] = time.Now()
	}
	return words[1] == "new"
}

// senders returns the raft addresses in recent hellos.
func (h *hellos) senders() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.heard, func(_ string, at time.Time) bool { return time.Since(at) > helloLifetime })
	return slices.Collect(maps.Keys(h.heard))
}

func (h *hellos) noteFailure(n Node, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failures[n] = err; err == nil {
		delete(h.failures, n)
	}
}

// problems describes the nodes at which no hello can be exchanged.
func (h *hellos) problems() (all []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for n, err := range h.failures {
		text := fmt.Sprintf("node %s: %v", n.Addr, err)
		if strings.Contains(text, "NOAUTH") || strings.Contains(text, "NOPERM") {
			text += " (check auth-pass; the user needs +subscribe +publish &" + helloChannel + ")"
		}
		all = append(all, text)
	}
	return all
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
