package backend

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"holdfast/backend/internal/clients/migrate"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/resp"
)

var migrateRows = []row{{"migrate", migrateKeys}}

// A migration is one MIGRATE command: it sends keys to another server and deletes them here once that
// server has them. Unlike Redis, the node keeps serving meanwhile: it copies the keys under the engine
// lock, and a goroutine talks to the target. A key that changes in between is sent again. If that
// happens too often, writes are paused for the last attempt. This guarantees that
//
//  1. a key is deleted here only if the target has acknowledged exactly the value that is deleted,
//     and
//  2. no wait for the target exceeds the timeout of the request.
type migration struct {
	n         *Node
	db        int           // source database
	batch     migrate.Batch // the target server and the requests to send to it
	copies    bool          // COPY: the keys are not deleted here
	replace   bool
	keys      []*migrant
	pauses    bool   // this migration has paused writes
	refused   error  // why a key cannot be sent, or the target's first error reply
	committed uint64 // replication offset just after the migrated keys were deleted here

	dialect types.Dialect // of the target; asked only if a key needs it
}

// migrant is a key that is being migrated.
type migrant struct {
	key     string
	request []string // the RESTORE or DEL to send; nil means there is nothing to send
	guard   *session // pseudo-client that WATCHes the key, to detect changes after the request was built
	sent    bool     // the target has acknowledged a request for this key
	risky   bool     // the request must not be sent before the target's dialect is known
}

// migrationRounds is the number of attempts to send keys that keep changing. After that, writes are
// paused for one last attempt.
const migrationRounds = 8

func migrateKeys(s *session, x *commands.Ctx) {
	m := &migration{n: s.node, db: s.db}
	if !m.parse(x) {
		return
	}
	if !x.CanWait {
		x.Err("ERR MIGRATE waits for another server, which is not possible inside a transaction or a script")
		return
	}
	n := s.node
	m.takeAll()
	if len(m.keys) == 0 {
		x.Simple("NOKEY")
		return
	}
	w := &waiter{}
	s.waiting = w
	s.batch.replies--
	n.Tasks.Go(func() {
		reply := m.run()
		n.Mu.Lock()
		defer n.Mu.Unlock()
		for _, k := range m.keys {
			k.guard.unwatch()
		}
		if s.waiting == w {
			s.unblock()
			s.lastWrite = max(s.lastWrite, m.committed)
			s.acknowledge(reply, m.committed)
			s.conn.Loop().Post(s.resume)
		}
	})
}

// parse reads MIGRATE host port key|"" db timeout [COPY] [REPLACE] [AUTH password | AUTH2 user
// password] [KEYS key…].
func (m *migration) parse(x *commands.Ctx) bool {
	words := texts(x.Args)
	keys := words[3:4]
	for i := 6; i < len(words); i++ {
		left := len(words) - i - 1
		switch word := words[i]; {
		case equalFold(word, "copy"):
			m.copies = true
		case equalFold(word, "replace"):
			m.replace = true
		case equalFold(word, "auth") && left >= 1:
			m.batch.Auth = append([]string{"AUTH"}, words[i+1])
			i++
		case equalFold(word, "auth2") && left >= 2:
			m.batch.Auth = append([]string{"AUTH"}, words[i+1:i+3]...)
			i += 2
		case equalFold(word, "keys"):
			if words[3] != "" {
				x.Err("ERR When using MIGRATE KEYS option, the key argument must be set to the empty string")
				return false
			}
			keys = words[i+1:]
			i = len(words)
		default:
			x.Err(errSyntax)
			return false
		}
	}
	ms, err := strconv.ParseInt(words[5], 10, 64)
	_, err2 := strconv.ParseInt(words[4], 10, 64)
	if err != nil || err2 != nil {
		x.Err("ERR value is not an integer or out of range")
		return false
	}
	if ms <= 0 {
		ms = 1000
	}
	m.batch.Addr, m.batch.DB, m.batch.Timeout = net.JoinHostPort(words[1], words[2]), words[4], untilMilli(ms, 0)
	for _, key := range keys {
		m.keys = append(m.keys, &migrant{key: key})
	}
	return true
}

// take builds the RESTORE request for a key's current value and starts watching the key. If the key was
// deleted after an earlier transfer, it builds a DEL instead. The engine lock is held.
func (m *migration) take(k *migrant) {
	if k.guard != nil {
		k.guard.unwatch()
	}
	k.guard = &session{node: m.n}
	k.request = nil
	db, key := m.n.Store.DB(m.db), []byte(k.key)
	v, ok := db.Value(key)
	if !ok {
		if k.sent {
			k.request = []string{"DEL", k.key}
		}
		return
	}
	payload, disputed, err := rdb.AppendDumpFor(nil, v, m.dialect)
	if k.risky = disputed && m.dialect == types.UnknownDialect; err != nil {
		m.refused = err
		return
	}
	ttl := int64(0)
	if expire, _ := db.ExpireOf(key); expire != store.NoExpire {
		ttl = max(expire-m.n.DataNow, 1)
	}
	k.request = []string{"RESTORE", k.key, strconv.FormatInt(ttl, 10), string(payload)}
	if m.replace || k.sent {
		k.request = append(k.request, "REPLACE")
	}
	k.guard.watchKey(dbKey{m.db, k.key})
}

// takeAll builds all requests, and drops the keys that need none. The engine lock is held.
func (m *migration) takeAll() {
	for _, k := range m.keys {
		m.take(k)
	}
	m.drop(func(k *migrant) bool { return k.request == nil })
}

// adapt asks for the target's version if a payload depends on it, and builds the requests again.
func (m *migration) adapt() error {
	i := slices.IndexFunc(m.keys, func(k *migrant) bool { return k.risky })
	if i < 0 {
		return nil
	}
	m.batch.Requests = [][]string{{"INFO", "server"}}
	answer, err := m.n.targets.Send(m.n.Tasks.Context(), &m.batch)
	info := resp.ParseInfo(answer.Text)
	if m.dialect = types.DialectOf(info["redis_version"], info["valkey_version"]); m.dialect == types.UnknownDialect {
		return cmp.Or(err, fmt.Errorf("ERR the form of key %.128q depends on the target's version, which INFO must tell (%w): copy its elements with ordinary commands",
			m.keys[i].key, cmp.Or(answer.Refused, errors.New("the version is unknown"))))
	}
	m.n.Mu.Lock()
	defer m.n.Mu.Unlock()
	m.takeAll()
	return nil
}

// drop removes finished keys from the migration.
func (m *migration) drop(done func(*migrant) bool) {
	kept := m.keys[:0]
	for _, k := range m.keys {
		if !done(k) {
			kept = append(kept, k)
		} else if k.guard != nil {
			k.guard.unwatch()
		}
	}
	m.keys = kept
}

// run sends the keys until the target has all of them with their current values, and returns the reply.
func (m *migration) run() []byte {
	defer m.resumeWrites()
	for round := 1; ; round++ {
		if err := m.adapt(); err != nil {
			return resp.AppendError(nil, err.Error())
		}
		acknowledged, err := m.send()
		if !m.settle(acknowledged) {
			return resp.AppendError(nil, readOnlyText)
		}
		switch {
		case m.refused != nil:
			return resp.AppendError(nil, "ERR Target instance replied with error: "+m.refused.Error())
		case err != nil:
			return resp.AppendError(nil, err.Error())
		case len(m.keys) == 0:
			return []byte("+OK\r\n")
		case round == migrationRounds:
			m.pauseWrites()
		case round > migrationRounds:
			return resp.AppendError(nil, "IOERR the keys change faster than they can be sent")
		}
	}
}

// send sends the requests and returns the keys that the target has acknowledged.
func (m *migration) send() (acknowledged []*migrant, err error) {
	m.batch.Requests = nil
	for _, k := range m.keys {
		m.batch.Requests = append(m.batch.Requests, k.request)
	}
	answer, err := m.n.targets.Send(m.n.Tasks.Context(), &m.batch)
	for _, i := range answer.Acknowledged {
		acknowledged = append(acknowledged, m.keys[i])
	}
	if answer.Refused != nil {
		m.refused = answer.Refused
	}
	return acknowledged, err
}

// settle deletes the keys that the target has acknowledged, unless they changed after they were sent;
// for those it builds new requests. It returns false if this node no longer accepts writes.
func (m *migration) settle(acknowledged []*migrant) bool {
	n := m.n
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if !n.Unit.Leads || !n.IsPrimary() || !n.Role.Serving || n.Stopped {
		return false
	}
	n.tick()
	deleted := [][]byte{[]byte("DEL")}
	n.Unit.Begin()
	for _, k := range acknowledged {
		k.sent = true
		key := []byte(k.key)
		switch {
		case k.request[0] == "DEL" && !n.Store.DB(m.db).Has(key), m.copies:
			k.request = nil // nothing more to send for this key
		case k.request[0] != "DEL" && !k.guard.watchBroken():
			n.Store.DB(m.db).Delete(key)
			n.hub.notify(commands.Generic, "del", m.db, key)
			n.saves.AddChanges(1)
			deleted = append(deleted, key)
			k.request = nil
		default:
			m.take(k)
		}
	}
	if len(deleted) > 1 {
		n.Unit.Add(m.db, deleted)
	}
	m.committed = max(m.committed, n.Unit.End())
	n.serveReady()
	n.tracker.broadcast()
	n.Publish()
	m.drop(func(k *migrant) bool { return k.request == nil })
	return true
}

// pauseWrites pauses writes, unless another caller has done so already.
func (m *migration) pauseWrites() {
	n := m.n
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if m.pauses = n.pause.own == 0; m.pauses {
		n.pause.begin(n.Now + m.batch.Timeout.Milliseconds())
	}
	m.takeAll()
}

func (m *migration) resumeWrites() {
	if m.pauses {
		m.n.Mu.Lock()
		defer m.n.Mu.Unlock()
		m.n.pause.end()
	}
}
