// Package usage finds out who causes the load: the busiest users, clients and keys, and the largest replies.
//
// Parse turns HOTKEYS, COMMANDLOG or HOLDFAST.TOP into a Request. The Meter of each event loop of each proxy executes
// it, Merge adds up their Results, and Request.Reply encodes the sum. The package does no I/O.
package usage

import (
	"math/rand/v2"
	"slices"
	"time"

	"holdfast/backend/protocol"
)

const (
	largeReply = 1 << 20          // bytes from which a reply is logged, as in Valkey
	logSize    = 128              // entries of that log
	maxReplies = 10               // largest replies in a report
	maxRunning = 4                // measurements at a time; each adds to the cost of a request
	keepFor    = 10 * time.Second // how long a finished measurement waits for its holdfast top
)

// Meter holds the measurements of one event loop. Each operator has a separate one, so they cannot disturb each other.
type Meter struct {
	// Threshold is the size from which the meter needs to see a reply: 0 while a measurement runs.
	Threshold int

	all     map[string]*measurement // by Request.ID
	running []*measurement
	log     []protocol.TopReply // the newest first
}

type measurement struct {
	Result
	due                        time.Time // when it stops or, afterwards, is dropped; zero: never
	users, clients, keys, uses table
}

// NewMeter returns a meter that only logs large replies.
func NewMeter() Meter { return Meter{Threshold: largeReply, all: map[string]*measurement{}} }

// Do executes a request. The result describes the state before it. The caller must then call Advance.
func (m *Meter) Do(q Request, now time.Time) (r Result) {
	if q.Command == commandLog {
		if r.Log = slices.Clone(m.log); q.Action == "reset" {
			m.log = nil
		}
		return r
	}
	s := m.all[q.ID]
	if s != nil {
		r = s.result(now)
	}
	switch {
	case q.Action == "start" && !r.Active:
		if r.Full = len(m.running) >= maxRunning; !r.Full {
			m.start(q, now)
		}
	case q.Action == "stop" && r.Active:
		s.due = now
	case q.Action == "reset" && !r.Active, q.Action == "get" && q.Command == top:
		delete(m.all, q.ID)
	}
	return r
}

func (m *Meter) start(q Request, now time.Time) {
	s := &measurement{Result: Result{Start: &q, Began: now, Active: true}, users: table{}, clients: table{}, keys: table{}, uses: table{}}
	if q.Duration > 0 {
		s.due = now.Add(q.Duration)
	}
	m.all[q.ID] = s
}

// Advance stops and drops the measurements whose time has come. It returns when it must be called again, or zero.
func (m *Meter) Advance(now time.Time) (next time.Time) {
	m.running, m.Threshold = nil, largeReply
	for id, s := range m.all {
		if !s.due.IsZero() && !now.Before(s.due) {
			if !s.Active {
				delete(m.all, id)
				continue
			}
			*s = measurement{Result: s.result(now)}
			if s.Active = false; s.Start.Command == top {
				s.due = now.Add(keepFor)
			}
		}
		if s.Active {
			m.running, m.Threshold = append(m.running, s), 0
		}
		if !s.due.IsZero() && (next.IsZero() || s.due.Before(next)) {
			next = s.due
		}
	}
	return next
}

// AddClient counts the traffic that a client has had since the last such call.
func (m *Meter) AddClient(c *protocol.TopClient, requests, bytes int64) {
	for _, s := range m.running {
		s.Requests, s.Bytes = s.Requests+requests, s.Bytes+bytes
		s.users.add(subject{name: c.User}, nil, requests, bytes)
		s.clients.add(subject{client: c.ID}, c, requests, bytes)
	}
}

// AddKey counts one request for a key.
func (m *Meter) AddKey(c *protocol.TopClient, db int, key []byte, bytes int) {
	for _, s := range m.running {
		if s.Start.Ratio == 1 || rand.IntN(s.Start.Ratio) == 0 {
			name := Shorten(key)
			s.keys.add(subject{name, db, 0}, c, 1, int64(bytes))
			s.uses.add(subject{name, db, c.ID}, c, 1, 0)
		}
	}
}

// AddReply notes a reply of that size. It calls describe only for one that it keeps.
func (m *Meter) AddReply(size int, describe func() protocol.TopReply) {
	if size >= largeReply {
		m.log = slices.Insert(first(m.log, logSize-1), 0, describe())
	}
	for _, s := range m.running {
		// One example of each size suffices. Otherwise, each request for a hot key would be described.
		place := slices.IndexFunc(s.Replies, func(r protocol.TopReply) bool { return r.Bytes <= int64(size) })
		if place < 0 && len(s.Replies) < maxReplies || place >= 0 && s.Replies[place].Bytes < int64(size) {
			s.Replies = largest(append(s.Replies, describe()))
		}
	}
}

// result returns a copy that later traffic does not change.
func (s *measurement) result(now time.Time) Result {
	r := s.Result
	if !s.Active {
		return r
	}
	for _, key := range s.keys {
		key.ClientRequests = 1 // of its latest client, unless uses knows a busier one
	}
	for _, use := range s.uses {
		if key := s.keys[subject{use.Name, use.DB, 0}]; key != nil && use.Requests > key.ClientRequests {
			key.Client, key.ClientRequests = use.Client, min(use.Requests, key.Requests)
		}
	}
	for _, c := range s.clients {
		c.Name = c.Client.Name
	}
	r.Users, r.Clients, r.Keys, r.Replies = s.users.rows(), s.clients.rows(), s.keys.rows(), slices.Clone(s.Replies)
	r.Seconds = now.Sub(s.Began).Round(time.Millisecond).Seconds()
	return r
}
