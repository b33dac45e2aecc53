// Package relay passes the questions of one proxy to the others, and their answers back. Proxies cannot dial each
// other, but all reach the master. The relay stores no answer and has no timer: the asker decides how long to wait.
package relay

import (
	"crypto/rand"
	"strconv"

	"holdfast/backend/resp"
)

// maxOwed is the number of unanswered questions at which a proxy gets no more. It bounds the output for a frozen one.
const maxOwed = 256

// Relay is the set of enlisted proxy processes. The zero value is empty. The engine lock guards it.
type Relay struct {
	byKey  map[string]*Proxy
	serial int
}

// Proxy is the connection on which a proxy process gets questions and answers.
type Proxy struct {
	ID, Name string
	Send     func(message []byte)

	key  string
	owed map[string]question // by serial number
}

type question struct{ asker, ticket string }

// Enlist adds p, and returns the key with which it asks. No other node knows that key, so a question that is delayed
// beyond a failover reaches nobody.
func (r *Relay) Enlist(p *Proxy) (key string) {
	if r.byKey == nil {
		r.byKey = map[string]*Proxy{}
	}
	p.key, p.owed = rand.Text(), map[string]question{}
	r.byKey[p.key] = p
	return p.key
}

// Ask sends words to all proxies but the asker. It returns the question's serial number, the ID and the name for each.
func (r *Relay) Ask(key, ticket string, words []string) (asked []string, enlisted bool) {
	if r.byKey[key] == nil {
		return nil, false
	}
	for _, p := range r.byKey {
		if p.key == key {
			continue
		}
		r.serial++
		serial := strconv.Itoa(r.serial)
		asked = append(asked, serial, p.ID, p.Name)
		if len(p.owed) < maxOwed {
			p.owed[serial] = question{key, ticket}
			p.Send(resp.AppendCommand(nil, append([]string{"ask", serial}, words...)...))
		}
	}
	return asked, true
}

// Answer passes on the answer of p, if it owes one with that serial number.
func (r *Relay) Answer(p *Proxy, serial, kind, text string) {
	q := p.owed[serial]
	delete(p.owed, serial)
	if asker := r.byKey[q.asker]; asker != nil {
		asker.Send(resp.AppendCommand(nil, "answer", q.ticket, serial, kind, text))
	}
}

// Remove forgets p, which may be nil, and tells those who wait for it.
func (r *Relay) Remove(p *Proxy) {
	if p == nil {
		return
	}
	delete(r.byKey, p.key)
	for serial := range p.owed {
		r.Answer(p, serial, "left", "")
	}
}
