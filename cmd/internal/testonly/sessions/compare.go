package sessions

import (
	"fmt"
	"slices"
	"strings"
)

// Result is the outcome of one session.
type Result struct {
	script     *Script
	want, got  transcript
	exceptions []string    // for each tolerated difference from the reference Redis server, the name of the exception that permits it
	failure    *difference // the first difference that is not permitted; nil if the session passed
}

// difference is a reply or message that only one of the endpoint and the reference Redis server sent,
// or that they sent with different texts.
type difference struct {
	entry               // the reply or message from the server under test; its text is empty if that server did not send it
	want      string    // what the reference Redis server sent; empty if it sent no such entry
	events    eventList // the failovers, reloads and other events that could have affected the entry
	unheard   eventList // those since the main connection last showed by a reply that it had reached a master
	repeated  bool      // the entry is a duplicate of an earlier message
	reordered bool      // the entry is a message that arrived out of order
	flushed   bool      // the entry is a missing invalidation, and all keys were invalidated instead
	overtaken bool      // the connection sent further requests before it received this reply
	shared    bool      // subscribers share the proxy's connections to the node; see Round.Shared
	cutOff    bool      // see Result.cutOff
	apart     bool      // a subscriber of the session is at another proxy than the connection
	twoUsers  bool      // the session's main connection changed its ACL user while subscribed
	servers   Kind      // what is behind the endpoint
}

func (d *difference) String() string {
	what := d.role.String()
	if d.request != nil {
		what += " " + d.request.String()
	}
	return fmt.Sprintf("step %d, across %v: %s: got %q, want %q", d.step, d.events, what, d.text, d.want)
}

// compare checks got, the transcript of script s at the endpoint under test, against want, its
// transcript at the reference Redis server. It stops at the first difference that Exceptions does not
// permit.
func compare(s *Script, shared bool, want, got transcript) Result {
	r := Result{script: s, want: want, got: got}
	if last := want[len(want)-1]; last.kind == breakdown {
		r.failure = &difference{entry: last, want: "a script that the reference can finish"}
		return r
	}
	for _, d := range append(r.unexpected(), r.missing()...) {
		at := s.proxies
		d.shared, d.twoUsers, d.servers = shared && (at[subject] == 0 || at[listener] == 0), s.twoUsers, s.kind
		d.cutOff, d.apart = r.cutOff(d.entry), at[subject] != at[d.role] || at[listener] != at[d.role]
		d.unheard = s.eventsBetween(got.lastAnswered(subject, d.step), d.step)
		x := exceptionFor(&d)
		if x == nil {
			r.failure = &d
			break
		}
		r.exceptions = append(r.exceptions, x.Name)
		if x.final != nil && x.final(&d) {
			break
		}
	}
	return r
}

// unexpected returns the entries of the endpoint's transcript that the reference server did not send,
// or that have another text, are repeated or are out of order.
func (r *Result) unexpected() (all []difference) {
	var latest [roles]int // index in want of each connection's latest message
	for i, e := range r.got {
		d := difference{entry: e}
		since, until := 0, e.step
		at := r.want.index(e)
		if at >= 0 {
			d.want = r.want[at].text
		}
		switch {
		case e.request != nil:
			since, d.overtaken = e.request.since, r.got[i+1:].answersAt(e.role, e.step)
		case e.kind == breakdown:
			since = r.script.steps[e.step].since
		case e.announcesChange() && at >= 0:
			since, until = r.lifetime(r.want[at])
			d.repeated = r.got.index(e) < i
			d.reordered = !d.repeated && e.kind == message && at < latest[e.role]
			if e.kind == message {
				latest[e.role] = max(latest[e.role], at)
			}
		}
		if d.repeated || d.reordered {
			d.want = "(once, and in order)"
		}
		if d.text != d.want {
			d.events = r.script.eventsBetween(since, until)
			all = append(all, d)
		}
	}
	return all
}

// missing returns the replies and messages that the reference Redis server sent and the endpoint under
// test did not.
func (r *Result) missing() (all []difference) {
	for _, e := range r.want {
		if r.got.index(e) >= 0 {
			continue
		}
		since, until := r.lifetime(e)
		d := difference{entry: e, want: e.text, events: r.script.eventsBetween(since, until)}
		d.text, d.flushed = "", e.kind == invalidation && r.got.flushedAfter(e.role, since)
		all = append(all, d)
	}
	return all
}

// cutOff reports whether e is the end of the main connection at a crash during which it was subscribed to keyspace
// events. Its messages until then must be the first ones of the reference, without a gap.
func (r *Result) cutOff(e entry) bool {
	if e.kind != breakdown || e.role != subject || !strings.HasPrefix(e.text, closed) {
		return false
	}
	end := r.script.keyspaceAtCrash(e.step)
	survived := slices.ContainsFunc(r.got, func(o entry) bool { return o.kind == reply && o.role == subject && o.step > end })
	want, got := r.want.messagesOf(subject), r.got.messagesOf(subject)
	return end >= 0 && !survived && len(got) <= len(want) && slices.Equal(got, want[:len(got)])
}

// lifetime returns the range of test script steps during which a failover or similar event can affect
// the delivery of e. The entry e is a message that the reference Redis server sent.
func (r *Result) lifetime(e entry) (since, until int) {
	until = r.script.collector(e)
	return r.script.steps[until].since, until
}
