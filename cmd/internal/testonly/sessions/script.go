package sessions

import (
	"slices"
	"strings"
	"time"
)

// Kind says what is behind the endpoint. It determines the requests of a session and the permitted differences.
type Kind int

// The kinds of servers.
const (
	Group   Kind = iota // a Holdfast group
	Plain               // one Redis or Valkey master, fixed or behind Redis Sentinel
	Cluster             // a Redis or Valkey Cluster; sessions use only database 0
)

// Proxies is the number of proxies over which a session spreads its connections to a group.
const Proxies = 3

// Event is a disruption, such as a crash or a reload, that the test causes in the nodes or the proxy
// while sessions run.
type Event string

// The kinds of events.
const (
	Switchover  Event = "switchover"   // a planned change of master
	KillMaster  Event = "kill-master"  // SIGKILL, then a restart
	KillReplica Event = "kill-replica" // SIGKILL, then a restart
	Reload      Event = "reload"       // a new proxy process takes over
	ReloadAlone Event = "reload-alone" // a reload while no sentinel runs
	ReloadKill  Event = "reload+kill"  // the master dies during a reload
	NoMaster    Event = "no-master"    // the master dies, and the next one comes within hold-timeout
	Outage      Event = "outage"       // the master dies, and the next one comes after hold-timeout
	Stall       Event = "stall"        // the master stops for a moment, and is not replaced
	Reshard     Event = "reshard"      // slots of a cluster move to another master
)

// Events lists the kinds of events that can happen to a group.
var Events = []Event{Switchover, KillMaster, KillReplica, Reload, ReloadAlone, ReloadKill, NoMaster, Outage, Stall}

type eventList []Event

func (l eventList) has(kinds ...Event) bool {
	return slices.ContainsFunc(l, func(e Event) bool { return slices.Contains(kinds, e) })
}

func (l eventList) masterDied() bool    { return l.has(KillMaster, ReloadKill, NoMaster, Outage) }
func (l eventList) masterChanged() bool { return l.masterDied() || l.has(Switchover, Reshard) }

// role identifies one of the connections of a session by its purpose. Each connection is opened when
// the script first sends on it.
type role int

const (
	subject  role = iota // the main connection, which accumulates the state under test
	writer               // sends the writes and messages that the session's main connection waits for
	reader               // reads the session's keys, like another connection in a client's pool
	listener             // receives redirected client-side caching invalidations, or acts as a second subscriber
	offender             // exceeds a size or idle limit, so the server must close it
	roles
)

func (r role) String() string {
	return [roles]string{"subject", "writer", "reader", "listener", "offender"}[r]
}

// operation is what a step does.
type operation int

const (
	opSend       operation = iota // write requests
	opReceive                     // read all outstanding replies
	opReceiveOne                  // read the first outstanding reply
	opCollect                     // read the pub/sub messages and invalidations that the script's earlier requests have triggered
	opAwaitClose                  // read until the server closes the connection
	opProbe                       // wait until a tracked prefix causes invalidations
	opPause
	opBeginEvent // wait for the other sessions, then start the disruption (such as a crash)
	opEndEvent   // wait until the disruption (such as a crash) is over
)

type step struct {
	op       operation
	role     role
	requests []*request    // opSend: the requests to send
	since    int           // for opCollect: index of the first step at which a disruption can affect the awaited messages
	messages int           // for opCollect: minimum number of messages to wait for; for opAwaitClose: number of RESP frames in the complete output, if not 0
	pause    time.Duration // opPause: how long to sleep
	key      string        // opProbe: the key that the next steps change
	event    Event         // opBeginEvent, opEndEvent: the event that begins or ends
	keyspace bool          // the server may have the main connection as a subscriber to keyspace events
	blocked  bool          // for opBeginEvent: the session's main connection is in a blocking command
}

// listenerID is a placeholder in requests. The player replaces it with the client id of the listener
// connection.
const listenerID = "<listener>"

type request struct {
	args   []string
	older  []string // sent to the reference in place of args, which Redis 7.0 does not know
	raw    string   // sent in place of args, if not empty
	frames int      // number of RESP frames in the reply, unless the first is an error
	since  int      // index of the first script step at which a disruption can affect the reply; usually the step that sends the request
	traits trait
}

// trait is a set of flags that describe a request. They determine where the request is sent and how
// its reply may differ from that of the reference Redis server.
type trait uint

const (
	refused          trait = 1 << iota // sent during an outage: it must fail and leave no state
	referenceOnly                      // sent only to the reference Redis server
	readOnly                           // a read, or the EXEC of a transaction of reads
	watched                            // an EXEC after WATCH
	publishes                          // publishes a message, so the reply is a number of subscribers
	afterUnsubscribe                   // publishes to a channel that the session has just unsubscribed from
	afterMessage                       // a read sent once a message has announced a write, without waiting for the reply to that write
	oldPassword                        // the password that its connection logged in with is no longer valid
)

// isPrerequisite reports whether the proxy closes the connection if it refuses the request in an outage.
func (r *request) isPrerequisite() bool { return r.args[0] == "WATCH" || r.args[0] == "CLIENT" }

func (r *request) is(t trait) bool { return r.traits&t != 0 }
func (r *request) String() string  { return strings.Join(r.args, " ") }

// Script is the plan of one session.
type Script struct {
	seed     uint64
	steps    []step
	covered  map[cell]bool
	kind     Kind
	proxies  [roles]int // the proxy of each connection
	twoUsers bool       // the main connection changes its ACL user while it is subscribed
}

// cell is a cell of the test coverage table. It pairs a disruption, such as a crash, with a Redis
// feature that a session was using when the disruption began or while it lasted.
type cell struct {
	feature string
	event   Event
}

// eventsBetween returns the events that may overlap the steps from first to last.
func (s *Script) eventsBetween(first, last int) (events eventList) {
	for i, st := range s.steps[:last+1] {
		switch {
		case st.op == opBeginEvent:
			events = append(events, st.event)
		case st.op == opEndEvent && i < first:
			events = nil
		}
	}
	return events
}

// keyspaceAtCrash returns the last step of the latest crash that began no later than the given step while the main
// connection was subscribed to keyspace events. It returns -1 if there is no such crash.
func (s *Script) keyspaceAtCrash(step int) (end int) {
	end = -1
	crashing, exposed := false, false
	for i, st := range s.steps {
		if st.op == opBeginEvent {
			crashing, exposed = i <= step && eventList{st.event}.masterDied(), false
		}
		exposed = exposed || crashing && st.keyspace
		if st.op == opEndEvent && exposed {
			end = i
		}
	}
	return end
}

// collector returns the index of the script step that waits for the message e, which was recorded from
// the reference Redis server. If no step waits for it, collector returns e.step.
func (s *Script) collector(e entry) int {
	i := slices.IndexFunc(s.steps[e.step:], func(st step) bool { return st.op == opCollect && st.role == e.role })
	return e.step + max(0, i)
}
