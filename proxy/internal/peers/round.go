package peers

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/tasks"
)

// Answer is what one proxy process has answered. During a reload, two have the same ID.
type Answer struct{ ID, Name, Text string }

// Result is the outcome of a question.
type Result struct {
	Answers  []Answer // the first is this process's
	Missing  []string // names of the proxies without an answer
	Old      []string // names of the proxies of 0.2.0 and before, which cannot be asked
	TooLarge bool     // an answer is missing because of its size
	Err      error    // why further proxies may be missing

	seen []string // the IDs behind Answers and Missing
}

// Sender sends a request to the master, at most once, with the rights of the asking client.
type Sender func(ctx context.Context, args ...string) (resp.Value, error)

// ErrNoMaster says that the other proxies have not been asked.
var ErrNoMaster = errors.New("no master is reachable, so only this proxy has acted")

// round collects the answers to one question. Peers.mu guards it.
type round struct {
	parts   map[string]part // by the master's serial number
	arrived chan struct{}
}

type part struct{ kind, text string }

// Alone returns the Result that has only this process's answer.
func (p *Peers) Alone(text string) Result {
	self := p.enlistment()
	return Result{Answers: []Answer{{self.id, self.name, text}}, seen: []string{self.id}}
}

// Ask puts q to the other processes at the master, calls own for this one's answer, and waits until ctx is done at most.
func (p *Peers) Ask(ctx context.Context, send Sender, q Question, own func() string) Result {
	ticket, open := p.openRound()
	defer p.closeRound(ticket)
	asked, err := p.send(ctx, send, ticket, q)
	r := p.Alone(own())
	for r.Err = err; len(asked) >= 3; asked = asked[3:] {
		switch answer := p.await(ctx, open, asked[0]); answer.kind {
		case "text":
			r.Answers = append(r.Answers, Answer{asked[1], asked[2], answer.text})
		case "left": // the sentinels know whether it has stopped
			continue
		default:
			r.Missing, r.TooLarge = append(r.Missing, asked[2]), r.TooLarge || answer.kind == "large"
		}
		r.seen = append(r.seen, asked[1])
	}
	return r
}

// send returns a serial number, an ID and a name for each process that the master has asked.
func (p *Peers) send(ctx context.Context, send Sender, ticket string, q Question) ([]string, error) {
	self := p.enlistment()
	for ; self.key == ""; self = p.enlistment() { // a link can reach a new master a little sooner
		if sleep(ctx, 10*time.Millisecond); ctx.Err() != nil {
			return nil, ErrNoMaster
		}
	}
	v, err := send(ctx, append([]string{"HOLDFAST", "GATHER", self.key, ticket, q.Step}, q.Args...)...)
	if strings.HasPrefix(v.Text, "NOTENLISTED") {
		self.renew()
		return nil, ErrNoMaster
	}
	return v.Strings(), err
}

func (p *Peers) openRound() (ticket string, r *round) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rounds == nil {
		p.rounds = map[string]*round{}
	}
	ticket, r = rand.Text(), &round{map[string]part{}, make(chan struct{}, 1)}
	p.rounds[ticket] = r
	return ticket, r
}

func (p *Peers) closeRound(ticket string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, answer := range p.rounds[ticket].parts {
		p.held -= int64(len(answer.text))
	}
	delete(p.rounds, ticket)
}

func (p *Peers) deliver(ticket, serial string, answer part) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.held+int64(len(answer.text)) > p.Budget() {
		answer = part{kind: "large"}
	}
	if r := p.rounds[ticket]; r != nil {
		r.parts[serial] = answer
		p.held += int64(len(answer.text))
		tasks.TrySend(r.arrived, struct{}{})
	}
}

// await returns the zero value if the answer does not arrive in time.
func (p *Peers) await(ctx context.Context, r *round, serial string) part {
	for {
		p.mu.Lock()
		answer, arrived := r.parts[serial]
		p.mu.Unlock()
		if arrived || ctx.Err() != nil {
			return answer
		}
		select {
		case <-r.arrived:
		case <-ctx.Done():
		}
	}
}

// AddAbsent completes r with the proxies of the named group that any sentinel knows, and that have not answered.
func (p *Peers) AddAbsent(ctx context.Context, group string, r *Result) {
	source := p.Nodes.Source
	sentinels := nodeconn.Pool{Dial: source.DialSentinel}
	defer sentinels.Close()
	known := false
	if source.GroupID() == "" { // without sentinels, the master's list is all there is
		return
	}
	for _, a := range sentinels.Ask(ctx, source.Connected(), []string{"HOLDFAST", "PROXIES", group}) {
		if a.Replies == nil {
			continue
		}
		known = true // also after an error: a sentinel of 0.2.0 lacks the command
		for list := a.Replies[0].Strings(); len(list) >= 2; list = list[2:] {
			if id, name := list[0], list[1]; id == "" {
				r.Old = append(r.Old, name)
			} else if !slices.Contains(r.seen, id) {
				r.seen, r.Missing = append(r.seen, id), append(r.Missing, name)
			}
		}
	}
	slices.Sort(r.Missing)
	slices.Sort(r.Old)
	r.Old = slices.Compact(r.Old)
	if !known && r.Err == nil {
		r.Err = errors.New("no sentinel says whether the master has reached every proxy")
	}
}
