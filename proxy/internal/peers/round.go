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
	Answers []Answer // the first is this process's
	Gaps    []Gap
	Unasked bool // no master has answered the request to relay the question
}

// Gap says why a Result lacks a proxy. Without a Name, it stands for all that may exist.
type Gap struct{ ID, Name, Why string }

// These are the usual values of Gap.Why.
const (
	Silent   = "it does not answer"
	TooLarge = "its answer is too large"
	Old      = "it does not run Holdfast 0.3.0 or later"
	NoMaster = "no master is reachable, so only this proxy has acted"
)

func (g Gap) String() string {
	if g.Name == "" {
		return g.Why
	}
	return "proxy " + g.Name + ": " + g.Why
}

// Sender sends a request to the master, at most once, with the rights of the asking client.
type Sender func(ctx context.Context, args ...string) (resp.Value, error)

// round collects the answers to one question. Peers.mu guards it.
type round struct {
	parts   map[string]part // by the master's serial number
	arrived chan struct{}
}

type part struct{ kind, text string }

// Alone returns the Result that has only this process's answer.
func (p *Peers) Alone(text string, gaps ...Gap) Result {
	self := p.enlistment()
	return Result{Answers: []Answer{{self.id, self.name, text}}, Gaps: gaps}
}

// Ask puts q to the other processes at the master, and calls own for this one's answer. It waits until all have
// answered, the answers are enough, or ctx is done.
func (p *Peers) Ask(ctx context.Context, send Sender, q Question, own func() string, enough func(Result) bool) Result {
	ticket, open := p.openRound()
	defer p.closeRound(ticket)
	asked, err := p.send(ctx, send, ticket, q)
	if err != nil {
		r := p.Alone(own(), Gap{Why: err.Error()})
		r.Unasked = !errors.As(err, new(resp.Error))
		return r
	}
	text := own()
	for {
		r := p.Alone(text)
		if waiting := p.addArrived(&r, open, asked); !waiting || enough(r) || ctx.Err() != nil {
			return r
		}
		select {
		case <-open.arrived:
		case <-ctx.Done():
		}
	}
}

// addArrived adds an answer or a gap to r for each process that was asked.
func (p *Peers) addArrived(r *Result, open *round, asked []string) (waiting bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for ; len(asked) >= 3; asked = asked[3:] {
		switch answer, id, name := open.parts[asked[0]], asked[1], asked[2]; answer.kind {
		case "text":
			r.Answers = append(r.Answers, Answer{id, name, answer.text})
		case "large":
			r.Gaps = append(r.Gaps, Gap{id, name, TooLarge})
		case "left": // the sentinels know whether it has stopped
		default:
			r.Gaps, waiting = append(r.Gaps, Gap{id, name, Silent}), true
		}
	}
	return waiting
}

// send returns a serial number, an ID and a name for each process that the master has asked.
func (p *Peers) send(ctx context.Context, send Sender, ticket string, q Question) ([]string, error) {
	self := p.enlistment()
	for ; self.key == ""; self = p.enlistment() { // a link can reach a new master a little sooner
		if time.Sleep(10 * time.Millisecond); ctx.Err() != nil {
			return nil, errors.New(NoMaster)
		}
	}
	v, err := send(ctx, append([]string{"HOLDFAST", "GATHER", self.key, ticket, q.Step}, q.Args...)...)
	if strings.HasPrefix(v.Text, "NOTENLISTED") {
		self.renew()
		return nil, errors.New(NoMaster)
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

// AddAbsent completes r with the proxies of the named group that any sentinel knows, and that have not answered.
func (p *Peers) AddAbsent(ctx context.Context, group string, r *Result) {
	source := p.Nodes.Source
	sentinels := nodeconn.Pool{Dial: source.DialSentinel}
	defer sentinels.Close()
	if source.GroupID() == "" { // without sentinels, the master's list is all there is
		return
	}
	known := false
	for _, a := range sentinels.Ask(ctx, source.Connected(), []string{"HOLDFAST", "PROXIES", group}) {
		// A sentinel of 0.2.0 lacks the command, and counts as one that misses no proxy.
		if a.Replies == nil || a.Replies[0].Err() != nil && !strings.HasPrefix(a.Replies[0].Text, "ERR unknown subcommand") {
			continue
		}
		known = true
		for list := a.Replies[0].Strings(); len(list) >= 2; list = list[2:] {
			gap := Gap{list[0], list[1], Silent}
			if gap.ID == "" {
				gap.ID, gap.Why = gap.Name, Old
			}
			if !r.mentions(gap.ID) {
				r.Gaps = append(r.Gaps, gap)
			}
		}
	}
	if !known {
		r.Gaps = append(r.Gaps, Gap{Why: "no sentinel says whether the master has reached every proxy"})
	}
}

func (r Result) mentions(id string) bool {
	return slices.ContainsFunc(r.Answers, func(a Answer) bool { return a.ID == id }) ||
		slices.ContainsFunc(r.Gaps, func(g Gap) bool { return g.ID == id })
}
