// Package peers lets a proxy ask all proxies of its group, through the master:
//
//  1. Every proxy process enlists at the master, on a connection that carries only questions and answers.
//  2. A question goes out on a link of the client's user, whose rights the master checks. It is never sent twice.
//  3. A proxy is missing if it does not answer in time, or if a sentinel knows it and the master does not.
package peers

import (
	"cmp"
	"context"
	"sync"
	"time"

	"holdfast/backend/protocol"
	"holdfast/proxy/internal/nodeconn"
)

const (
	linkLifetime = 365 * 24 * time.Hour
	maxAnswer    = 48 << 20 // within client.DefaultMaxReply
)

// Question is a client's request, and a word by which a command with several rounds tells them apart.
type Question struct {
	Step string
	Args []string
}

// Peers is a proxy's access to the others. Its methods are safe for concurrent use.
type Peers struct {
	Nodes  *nodeconn.Dialer
	Answer func(Question) string // returns this process's answer to another's question
	Budget func() int64          // bytes that the answers of all open rounds may take

	mu     sync.Mutex
	self   enlistment
	rounds map[string]*round // by ticket
	held   int64             // bytes in rounds
}

// enlistment is how the master knows this process.
type enlistment struct {
	key      string // empty without a connection
	id, name string
	renew    func() // replaces the connection
}

func (p *Peers) enlistment() enlistment {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.self
}

func (p *Peers) setEnlistment(e enlistment) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.self = e
}

// Name returns the address by which operators know this proxy, or "" if it has never enlisted.
func (p *Peers) Name() string { return p.enlistment().name }

// Enlisted reports whether this process has its connection to the master.
func (p *Peers) Enlisted() bool { return p.enlistment().key != "" }

// Serve enlists at the master, and handles messages until the connection ends. A nodeconn.Follower calls it.
func (p *Peers) Serve(ctx context.Context, master *nodeconn.Conn) (capable bool) {
	if !master.Hello.Can(protocol.CapRelease030) {
		return false
	}
	conn, source := master.Client(), p.Nodes.Source
	name := source.OwnAddr(conn.LocalHost())
	v, _ := conn.Do(ctx, "HOLDFAST", "ENLIST", cmp.Or(source.Member.ID, name), name)
	self := v.Strings()
	if len(self) < 3 {
		return true
	}
	var answering sync.WaitGroup // the master limits the open questions
	defer answering.Wait()
	ctx, renew := context.WithTimeout(ctx, linkLifetime) // without a deadline, Receive would apply its default
	defer renew()
	p.setEnlistment(enlistment{self[0], self[1], self[2], renew})
	defer p.setEnlistment(enlistment{id: self[1], name: self[2]})
	for conn.Broken() == nil {
		v, _ := conn.Receive(ctx)
		switch m := v.Strings(); {
		case len(m) > 3 && m[0] == "ask":
			answering.Go(func() {
				kind, text := "text", p.Answer(Question{Step: m[2], Args: m[3:]})
				if len(text) > maxAnswer {
					kind, text = "large", ""
				}
				conn.Interject("HOLDFAST", "ANSWER", m[1], kind, text)
			})
		case len(m) == 5 && m[0] == "answer":
			p.deliver(m[1], m[2], part{kind: m[3], text: m[4]})
		}
	}
	return true
}
