// Package join introduces a node to the sentinels of its group.
//
// Normally the sentinels contact the node. They may not know its address, though: a restarted container
// gets a new one, the node may be new, or it may have been down during SENTINEL RESET. A node that has
// not heard from the leader for a while therefore introduces itself:
//
//  1. It uses the last list of sentinels that the leader sent (dir/sentinels).
//  2. If there is no list, or no sentinel on it answers, it requests the list from the node named by
//     replicaof, using its replication credentials.
//  3. It sends its address to each sentinel in turn (HOLDFAST INTRODUCE) until one forwards it to the
//     leader. The leader then contacts the node and decides whether to admit it.
//
// The node retries until a leader contacts it. Meanwhile its log, INFO and `holdfast status` report what
// it is waiting for and how to fix that.
package join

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

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/role"
	"holdfast/backend/netio/pace"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// Deps is what a Joiner needs from its node.
type Deps struct {
	*engine.State
	Users       *acl.Users
	NodeID      func() string
	ControlPort func() int
	Dial        func(ctx context.Context, addr string) (net.Conn, error)
	Rename      func(why string) bool // generates a new node ID and incarnation if the node's state allows it, and reports whether it did
}

// Joiner stores the addresses of the group's members and introduces the node to the sentinels. It is safe
// for concurrent use.
type Joiner struct {
	Deps

	sentinels atomic.Pointer[datadir.Sentinels]
	nodes     atomic.Pointer[[]string] // host:port of each node, as last reported by the sentinels
	reachedAt atomic.Pointer[string]   // the IP address at which they reached this node; set before nodes

	heard  atomic.Int64           // time of the last accepted command from the leader, Unix nanoseconds
	waits  atomic.Pointer[string] // why the node is waiting for its group, as text for the operator; empty if it is not waiting
	kept   *datadir.Sentinels     // the list last saved in dir/sentinels; only the goroutine of Run uses this field and those below
	failed *datadir.Sentinels     // the last list of sentinels that could not be saved, so that the error is logged only once
	taken  time.Time              // when a sentinel first accepted this node's address during the current wait for the sentinel leader; zero if none has
}

// Pauses and timeouts of Joiner.Run.
const (
	checkInterval  = 250 * time.Millisecond
	silenceLimit   = 2 * time.Second // time without contact from the sentinel leader before the node announces itself; an election takes less
	minBackoff     = 500 * time.Millisecond
	maxBackoff     = 5 * time.Second // longest pause between attempts to announce the node to the sentinels
	RequestTimeout = 8 * time.Second // timeout for a sentinel's reply, which may have to wait for a leader
	dialTimeout    = 2 * time.Second
)

// NoteContact records that the sentinel leader has contacted the node.
func (j *Joiner) NoteContact() { j.heard.Store(time.Now().UnixNano()) }

// InContact reports whether the sentinel leader has contacted the node recently.
func (j *Joiner) InContact() bool { return j.silence() < silenceLimit }

func (j *Joiner) silence() time.Duration { return time.Since(time.Unix(0, j.heard.Load())) }

// Run sends the node's address to the sentinels whenever their leader has not contacted the node for a
// while. It returns when the node stops.
func (j *Joiner) Run() {
	j.NoteContact() // gives the leader time to find a node that has just started
	tick := time.NewTimer(checkInterval)
	defer tick.Stop()
	pause, next, idle := minBackoff, time.Time{}, time.Now()
	for {
		select {
		case <-j.Tasks.Context().Done():
			j.saveSentinels() // the node needs the list if it returns at another address
			return
		case <-tick.C:
		}
		j.saveSentinels()
		j.prefetchPeers()
		st := j.SharedRole.Load()
		if st.Kind != role.None {
			idle = time.Now()
		}
		switch {
		case !st.Managed:
		case j.silence() < silenceLimit:
			pause, next, j.taken = minBackoff, time.Time{}, time.Time{}
			if time.Since(idle) < silenceLimit {
				j.setWaitsFor("")
			} else {
				j.setWaitsFor("the group has no master at the moment")
			}
		case time.Now().After(next):
			idle = time.Now()
			j.introduceOnce()
			next = time.Now().Add(pause)
			pause = min(2*pause, maxBackoff)
		}
		tick.Reset(j.nextCheck(st))
	}
}

// nextCheck returns how long Run sleeps before it checks again whether the sentinel leader still
// contacts this node. The delay is longer if the last contact was recent.
func (j *Joiner) nextCheck(st *role.State) time.Duration {
	if st.Kind != role.None && j.silence() < silenceLimit/2 {
		return pace.Until(silenceLimit / 2)
	}
	return checkInterval
}

// introduceOnce makes one attempt to send the node's address to the sentinels, and records why the
// node still has to wait.
func (j *Joiner) introduceOnce() {
	switch err := j.introduce(); {
	case err == nil && j.taken.IsZero():
		j.taken = time.Now()
	case err == nil && time.Since(j.taken) > silenceLimit:
		j.setWaitsFor("the sentinels know this node, but it has received no valid command from their leader: run `" + protocol.PhraseSeeStatus + "` to see what the group is waiting for")
	case err == nil, errorCode(err) == "NOTYET":
	case errorCode(err) == "COPY" && j.Rename("another process uses the same node ID"):
	case j.SharedRole.Load().Kind == role.None:
		j.setWaitsFor(err.Error())
	default:
		j.setWaitsFor(err.Error() + ". Automatic failover is unavailable until then")
	}
}

// setWaitsFor records why the node is waiting for its group, or "" if it is not, and logs any change.
func (j *Joiner) setWaitsFor(what string) {
	switch before := j.waits.Swap(&what); {
	case before == nil && what == "", before != nil && *before == what:
	case what == "":
		j.Log.Info("No longer waiting for the group's sentinels to contact this node")
	default:
		j.Log.Warn("Waiting: " + what)
	}
}

// WaitsFor returns a message that explains why the node is waiting for its group, or "" if it is not
// waiting.
func (j *Joiner) WaitsFor() string {
	if what := j.waits.Load(); what != nil {
		return *what
	}
	return ""
}

// introduce sends this node's address to the sentinels. An error explains the failure and how to fix it.
func (j *Joiner) introduce() error {
	own, known := j.SharedRole.Load().Group, j.sentinels.Load()
	if own != "" && own != known.Group {
		known = new(datadir.Sentinels)
	}
	var silent error
	if len(known.Addrs) > 0 {
		if silent = j.introduceTo(known); silent == nil || errorCode(silent) != "" {
			return silent
		}
		silent = fmt.Errorf("no sentinel accepted this node into the group: %w", silent)
	}
	master := j.Config().ReplicaOf
	switch {
	case master == "" && silent != nil:
		return silent
	case master == "":
		return fmt.Errorf("no sentinel has contacted this node. To join a running group, set replicaof to one of its nodes; "+
			"for a new group, start the sentinels whose configuration lists this node (port %d)", j.AnnouncedPort())
	}
	told, err := j.askForSentinels(master)
	switch {
	case silent != nil && (err != nil || slices.Equal(told.Addrs, known.Addrs)):
		return silent
	case err != nil:
		return fmt.Errorf("no sentinel has contacted this node, and replicaof does not lead to any: %w. Name a node of a running group there; "+
			"for a new group, start the sentinels whose configuration lists this node (port %d)", err, j.AnnouncedPort())
	case own != "" && own != told.Group:
		return fmt.Errorf("%s, which replicaof names, belongs to another group (%s) than this node (%s); point replicaof at a node of this node's group", master, told.Group, own)
	}
	return j.introduceTo(told)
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
func (j *Joiner) introduceTo(l *datadir.Sentinels) error {
	var all []string // sentinels that could not help, with the reason
	for _, addr := range l.Addrs {
		err := j.introduceAt(addr, l.Group)
		switch code := errorCode(err); code {
		case "":
			if err == nil {
				return nil
			}
			all = append(all, addr+" ("+innermost(err)+")")
		case "ERR", "NOAUTH":
			all = append(all, addr+" (its version does not support HOLDFAST INTRODUCE)")
		case "UNKNOWNGROUP":
			all = append(all, addr+" ("+innermost(err)+")")
		default:
			return fmt.Errorf("the sentinels rejected this node: %w", err)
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
func (j *Joiner) introduceAt(addr, group string) error {
	ctx, cancel := context.WithTimeout(j.Tasks.Context(), RequestTimeout)
	defer cancel()
	conn, err := j.connect(ctx, addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	at := j.AnnouncedAddr()
	if host, port, _ := net.SplitHostPort(at); host == "" {
		at = net.JoinHostPort(conn.LocalHost(), port)
	}
	i := protocol.Introduction{NodeID: j.NodeID(), RunID: j.RunID, Addr: at, Control: strconv.Itoa(j.ControlPort())}
	i.Proofs = j.Users.Proofs(command.Named("holdfast|probe"), group, i.Proven()...)
	if _, err = conn.Do(ctx, i.Args()...); err != nil && strings.HasSuffix(err.Error(), protocol.AcceptsIP) {
		i.IP = ownIP(j.Config().BindAddrs(), conn.LocalHost())
		i.Proofs = append(i.Proofs, j.Users.Proofs(command.Named("holdfast|probe"), group, i.ProvenWithIP()...)...)
		_, err = conn.Do(ctx, i.Args()...)
	}
	return err
}

// askForSentinels asks the node at addr for the sentinels of its group.
func (j *Joiner) askForSentinels(addr string) (*datadir.Sentinels, error) {
	ctx, cancel := context.WithTimeout(j.Tasks.Context(), RequestTimeout)
	defer cancel()
	conn, err := j.ConnectAsReplica(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	v, err := conn.Do(ctx, "REPLCONF", "SENTINELS")
	switch words := v.Strings(); {
	case errorCode(err) == "ERR":
		return nil, fmt.Errorf("%s is a plain Redis, or a version that cannot list its sentinels; point replicaof at an up-to-date Holdfast node", addr)
	case errorCode(err) == "NOAUTH":
		return nil, fmt.Errorf("%s requires a password: set masterauth, or password, in this node's configuration", addr)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", addr, err)
	case len(words) < 3:
		return nil, fmt.Errorf("%s knows of no sentinels, so this node cannot join a group through it", addr)
	default:
		return &datadir.Sentinels{Group: words[0], Name: words[1], Addrs: words[2:]}, nil
	}
}
