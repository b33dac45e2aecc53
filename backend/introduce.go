package backend

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/command"
	"holdfast/backend/internal/member"
	"holdfast/backend/netio/pace"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// A node of a group waits for the sentinels to contact it. They may not know where it is: a
// restarted container has another address, and the node may be new, or may have been away when the
// sentinels forgot it (SENTINEL RESET). So a node that no leader has contacted for a while
// introduces itself:
//
//  1. It takes the list of sentinels that the group's leader has sent last (dir/sentinels).
//  2. If there is no list, or no sentinel on it answers, the node asks the node that replicaof
//     names. It logs in there as it would for replication.
//  3. It tells the sentinels, one after another, where it is (HOLDFAST INTRODUCE), until one has
//     passed that on to the leader. The leader then contacts the node, and decides.
//
// The node repeats this until a leader contacts it. Meanwhile its log, INFO and `holdfast status`
// say what it waits for and what would help.
type seeking struct {
	heard  atomic.Int64           // time of the leader's last order that the node has carried out, unix ns
	waits  atomic.Pointer[string] // what the node waits for; empty: nothing
	kept   *member.Sentinels      // content of dir/sentinels; only seekGroup's goroutine uses it and the fields below
	failed *member.Sentinels      // the last list that could not be written
	taken  time.Time              // when the sentinels first accepted the introduction since the leader's last order; zero: not yet
}

// Pauses and timeouts of seekGroup.
const (
	seekTick    = 250 * time.Millisecond
	seekAfter   = 2 * time.Second // without an order; electing a new leader takes less time
	seekFirst   = 500 * time.Millisecond
	seekMost    = 5 * time.Second // between two introductions
	seekWait    = 8 * time.Second // for one sentinel's answer, which may have to wait for a leader
	seekConnect = 2 * time.Second
)

func (k *seeking) hear() { k.heard.Store(time.Now().UnixNano()) }

func (k *seeking) silence() time.Duration { return time.Since(time.Unix(0, k.heard.Load())) }

// seekGroup introduces the node whenever no leader contacts it, until the node ends.
func (n *Node) seekGroup() {
	n.group.seeking.hear() // gives the leader time to find a node that has just started
	tick := time.NewTimer(seekTick)
	defer tick.Stop()
	pause, next, idle := seekFirst, time.Time{}, time.Now()
	for {
		select {
		case <-n.life.ctx.Done():
			return
		case <-tick.C:
		}
		n.keepSentinels()
		st := n.roleSnapshot.Load()
		if st.kind != roleNone {
			idle = time.Now()
		}
		switch {
		case !st.managed:
		case n.group.seeking.silence() < seekAfter:
			pause, next, n.group.seeking.taken = seekFirst, time.Time{}, time.Time{}
			if time.Since(idle) < seekAfter {
				n.waitsFor("")
			} else {
				n.waitsFor("the group has no master at the moment")
			}
		case time.Now().After(next):
			idle = time.Now()
			n.introduceOnce()
			next = time.Now().Add(pause)
			pause = min(2*pause, seekMost)
		}
		tick.Reset(n.nextSeek(st))
	}
}

// nextSeek returns when seekGroup is to look again: seldom while a leader contacts the node.
func (n *Node) nextSeek(st *roleState) time.Duration {
	if st.kind != roleNone && n.group.seeking.silence() < seekAfter/2 {
		return pace.Until(seekAfter / 2)
	}
	return seekTick
}

// introduceOnce introduces the node and handles the answer.
func (n *Node) introduceOnce() {
	switch err := n.introduce(); {
	case err == nil && n.group.seeking.taken.IsZero():
		n.group.seeking.taken = time.Now()
	case err == nil && time.Since(n.group.seeking.taken) > seekAfter:
		n.waitsFor("the sentinels know this node, but their leader gives it no orders that it obeys: `holdfast status` tells what the group waits for")
	case err == nil, errorCode(err) == "NOTYET":
	case errorCode(err) == "COPY" && n.takeNewNames("another process lives under the lasting id"):
	case n.roleSnapshot.Load().kind == roleNone:
		n.waitsFor(err.Error())
	default:
		n.waitsFor(err.Error() + ". Until then nobody replaces a master that fails")
	}
}

// waitsFor records what the node waits for, "" for nothing, and logs it if it has changed.
func (n *Node) waitsFor(what string) {
	switch before := n.group.seeking.waits.Swap(&what); {
	case before == nil && what == "", before != nil && *before == what:
	case what == "":
		n.log.Info("Waiting no more")
	default:
		n.log.Warn("Waiting: " + what)
	}
}

// waitsFor returns what the node waits for, "" for nothing.
func (k *seeking) waitsFor() string {
	if what := k.waits.Load(); what != nil {
		return *what
	}
	return ""
}

// introduce tells the sentinels where this node is. The error says why that has no effect, and what
// would help.
func (n *Node) introduce() error {
	own, known := n.roleSnapshot.Load().Group, n.group.sentinels.Load()
	if own != "" && own != known.Group {
		known = new(member.Sentinels)
	}
	var silent error
	if len(known.Addrs) > 0 {
		if silent = n.introduceTo(known); silent == nil || errorCode(silent) != "" {
			return silent
		}
		silent = fmt.Errorf("none of the group's sentinels takes this node in: %w", silent)
	}
	master := n.cfg().ReplicaOf
	switch {
	case master == "" && silent != nil:
		return silent
	case master == "":
		return fmt.Errorf("no sentinel has spoken to this node. To join a group that runs, set replicaof to one of its nodes; "+
			"for a new group, start the sentinels whose files name this one (port %d)", n.announcedPort())
	}
	told, err := n.askForSentinels(master)
	switch {
	case silent != nil && (err != nil || slices.Equal(told.Addrs, known.Addrs)):
		return silent
	case err != nil:
		return fmt.Errorf("no sentinel has spoken to this node, and replicaof does not lead to any: %w. Name a node of a running group there; "+
			"for a new group, start the sentinels whose files name this one (port %d)", err, n.announcedPort())
	case own != "" && own != told.Group:
		return fmt.Errorf("%s, which replicaof names, belongs to another group (%s) than this node (%s)", master, told.Group, own)
	}
	return n.introduceTo(told)
}

// errorCode returns the first word of an error reply. It returns "" for any other error, which
// means that nobody has answered.
func errorCode(err error) string {
	var reply resp.Error
	if !errors.As(err, &reply) {
		return ""
	}
	code, _, _ := strings.Cut(string(reply), " ")
	return code
}

// introduceTo asks one sentinel after another to pass this node's address on to the leader.
func (n *Node) introduceTo(l *member.Sentinels) error {
	var all []string // sentinels that could not help, with the reason
	for _, addr := range l.Addrs {
		err := n.introduceAt(addr, l.Group)
		switch code := errorCode(err); code {
		case "":
			if err == nil {
				return nil
			}
			all = append(all, addr+" ("+innermost(err)+")")
		case "ERR", "NOAUTH":
			all = append(all, addr+" (its version takes no introductions)")
		case "UNKNOWNGROUP":
			all = append(all, addr+" ("+innermost(err)+")")
		default:
			return fmt.Errorf("the sentinels do not let it in: %w", err)
		}
	}
	return errors.New(strings.Join(all, ", "))
}

// innermost returns the text of the innermost wrapped error.
func innermost(err error) string {
	for next := errors.Unwrap(err); next != nil; next = errors.Unwrap(err) {
		err = next
	}
	return err.Error()
}

// introduceAt tells the sentinel at addr where this node is.
func (n *Node) introduceAt(addr, group string) error {
	ctx, cancel := context.WithTimeout(n.life.ctx, seekWait)
	defer cancel()
	conn, err := n.talkTo(ctx, addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	at := n.announced()
	if host, port, _ := net.SplitHostPort(at); host == "" {
		at = net.JoinHostPort(conn.LocalHost(), port)
	}
	i := protocol.Introduction{NodeID: n.group.nodeID(), RunID: n.runID, Addr: at, Control: strconv.Itoa(n.ports.control.Port())}
	i.Proofs = n.users.Proofs(command.Named("holdfast|probe"), group, i.Proven()...)
	_, err = conn.Do(ctx, i.Args()...)
	return err
}

// askForSentinels asks the node at addr for the sentinels of its group.
func (n *Node) askForSentinels(addr string) (*member.Sentinels, error) {
	ctx, cancel := context.WithTimeout(n.life.ctx, seekWait)
	defer cancel()
	conn, err := n.talkAsReplica(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	v, err := conn.Do(ctx, "REPLCONF", "SENTINELS")
	switch words := v.Strings(); {
	case errorCode(err) == "ERR":
		return nil, fmt.Errorf("%s is a plain Redis, or of a version that does not tell", addr)
	case errorCode(err) == "NOAUTH":
		return nil, fmt.Errorf("%s wants a password: set masterauth", addr)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", addr, err)
	case len(words) < 3:
		return nil, fmt.Errorf("%s knows of no sentinels", addr)
	default:
		return &member.Sentinels{Group: words[0], Name: words[1], Addrs: words[2:]}, nil
	}
}

// talkAsReplica connects to a node and logs in as masteruser.
func (n *Node) talkAsReplica(ctx context.Context, addr string) (*client.Conn, error) {
	conn, err := n.talkTo(ctx, addr)
	if err != nil {
		return nil, err
	}
	if cfg := n.cfg(); cfg.MasterAuth != "" {
		login := []string{"AUTH", cfg.MasterAuth}
		if cfg.MasterUser != "" {
			login = []string{"AUTH", cfg.MasterUser, cfg.MasterAuth}
		}
		if _, err := conn.Do(ctx, login...); err != nil {
			conn.Close()
			return nil, fmt.Errorf("%s refuses masteruser and masterauth: %w", addr, err)
		}
	}
	return conn, nil
}

// talkTo connects to another process of the group, in the same way as to a master.
func (n *Node) talkTo(ctx context.Context, addr string) (*client.Conn, error) {
	dial, cancel := context.WithTimeout(ctx, seekConnect)
	defer cancel()
	conn, err := n.dialMaster(dial, addr)
	if err != nil {
		return nil, err
	}
	return client.New(conn, client.Options{}), nil
}

// takeNewNames gives the node new names when the sentinels know another process by its present
// ones. A node that has a role keeps its names, since what it has confirmed counts under them. Then
// the other process has to change.
func (n *Node) takeNewNames(why string) bool {
	n.roleChange.Lock()
	defer n.roleChange.Unlock()
	if n.roleSnapshot.Load().kind != roleNone || n.loading.Load() {
		return false
	}
	n.renewNames(true, why)
	return true
}
