package sessions

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/resp"
)

// transcript lists everything that the connections of a test session received, in the order in which
// it was read.
type transcript []entry

type entry struct {
	kind    entryKind
	step    int
	role    role
	request *request // the request that a reply answers
	text    string
}

type entryKind int

const (
	reply        entryKind = iota
	message                // a Pub/Sub message, which must arrive in order with the connection's other messages
	expiry                 // an "expired" keyspace notification, whose order depends on the server's timer
	invalidation           // the CLIENT TRACKING invalidation of one key
	flush                  // the invalidation of all keys
	ending                 // records whether the server closed the connection while the test was waiting for that (opAwaitClose)
	breakdown              // the session could not continue; always the last entry
)

// The possible texts of an entry that records whether the server closed a connection.
const (
	closed    = "(closed)"
	delivered = "(everything was delivered)"
)

// announcesChange reports whether the entry is a message or invalidation that one step of the script has caused.
func (e entry) announcesChange() bool {
	return e.kind == message || e.kind == expiry || e.kind == invalidation
}

// matches reports whether two entries are the same message, or answer the same request or step.
func (e entry) matches(o entry) bool {
	return e.kind == o.kind && e.role == o.role && e.request == o.request && (!e.announcesChange() || e.text == o.text)
}

func (t transcript) index(e entry) int { return slices.IndexFunc(t, e.matches) }

// messagesOf returns the messages that a connection received, apart from those whose order depends on a timer.
func (t transcript) messagesOf(r role) (texts []string) {
	for _, e := range t {
		if e.kind == message && e.role == r {
			texts = append(texts, e.text)
		}
	}
	return texts
}

// flushedAfter reports whether connection r received a CLIENT TRACKING invalidation of all keys after
// the given step.
func (t transcript) flushedAfter(r role, step int) bool {
	return slices.ContainsFunc(t, func(e entry) bool { return e.kind == flush && e.role == r && e.step > step })
}

// unsolicited converts a frame that the server pushed, such as a pub/sub message, into transcript
// entries. ok is false if v is a reply to a request.
func unsolicited(v resp.Value) (entries []entry, ok bool) {
	if len(v.Elems) < 2 {
		return nil, false
	}
	name, payload := v.Elems[0].Text, v.Elems[len(v.Elems)-1]
	switch {
	case name == "invalidate", name == "message" && v.Elems[1].Text == "__redis__:invalidate":
		head := fmt.Sprintf("%c%s ", v.Kind, name)
		if payload.Null {
			return []entry{{kind: flush, text: head + "all"}}, true
		}
		for _, key := range payload.Strings() {
			if !strings.Contains(key, ownKeys) {
				entries = append(entries, entry{kind: invalidation, text: head + key})
			}
		}
		return entries, true
	case name == "pmessage" && payload.Text == "expired":
		return []entry{{kind: expiry, text: Format(v)[1:]}}, true // omit the type byte: the RESP version may change before the key expires
	case name == "message", name == "pmessage", name == "smessage", name == "tracking-redir-broken":
		return []entry{{kind: message, text: Format(v)}}, true
	}
	return nil, false
}

// Format prints a frame with its RESP types.
func Format(v resp.Value) string {
	kind := string(v.Kind)
	switch {
	case v.Null:
		return kind + "nil"
	case v.Kind == ':':
		return kind + strconv.FormatInt(v.Int, 10)
	case !strings.Contains("*%~>", kind):
		return kind + v.Text
	}
	elems := make([]string, len(v.Elems))
	for i, e := range v.Elems {
		elems[i] = Format(e)
	}
	return kind + "[" + strings.Join(elems, " ") + "]"
}

// stateFields are the fields of CLIENT INFO that describe the state of a connection.
var stateFields = []string{"name", "db", "sub", "psub", "ssub", "multi", "user", "resp"}

// formatReply formats a reply for comparison. It omits details that would differ even between two
// Redis servers: ids, addresses, versions and the order of hash tables. The id argument is the client
// id of the listener connection.
func formatReply(req *request, v resp.Value, id string) string {
	switch command := req.String(); {
	case v.Kind == '-' && strings.HasPrefix(v.Text, "NOPERM"): // reworded in Redis 7.2
		return "-NOPERM"
	case v.Kind == '-':
	case len(v.Text) > 10000: // a large value is mostly the padding of SETRANGE
		v.Text = fmt.Sprintf("(%d bytes)%s", len(v.Text), strings.Trim(v.Text, "\x00"))
	case req.args[0] == "HELLO":
		return string(v.Kind) + "proto" + Format(v.Pairs()["proto"])
	case id != "" && (command == "CLIENT ID" || command == "CLIENT GETREDIR" || command == "CLIENT TRACKINGINFO"):
		return strings.TrimSpace(strings.Replace(Format(v)+" ", ":"+id+" ", ":"+listenerID+" ", 1))
	case command == "CLIENT INFO":
		v.Text = strings.Join(slices.DeleteFunc(strings.Fields(v.Text), func(field string) bool {
			name, _, _ := strings.Cut(field, "=")
			return !slices.Contains(stateFields, name)
		}), " ")
	case strings.HasSuffix(command, "UNSUBSCRIBE") && req.frames > 1 && len(v.Elems) == 3:
		v.Elems[1].Text = "(any)"
	}
	return Format(v)
}

// answersAt reports whether a connection received a reply in a step.
func (t transcript) answersAt(r role, step int) bool {
	return slices.ContainsFunc(t, func(e entry) bool { return e.kind == reply && e.role == r && e.step == step })
}

// lastAnswered returns since when the last request was under way that connection r had a reply to before step, or 0.
func (t transcript) lastAnswered(r role, step int) (since int) {
	for _, e := range t {
		if e.kind == reply && e.role == r && e.step < step {
			since = e.request.since
		}
	}
	return since
}
