package protocol

import (
	"bytes"
	"encoding/hex"
	"net/url"
	"strconv"
	"strings"
)

// A proxy tells a node with CapRelease030 whose requests it is about to send. The notices are lines that begin with
// '@', and have no reply. A client cannot forge one, because a proxy forwards every request as an array.
//
//	@=7 sender        from now on, the number 7 stands for this client on this connection
//	@ 7 3*16 -7 -0    the next request is from 7, then 16 from 3, a check for 7, and one of the proxy itself
//	@!user sender     the proxy has refused this client's login as user

// MaxSenders bounds the numbers of senders on a connection. 0 stands for the proxy.
const MaxSenders = 1 << 15

// MonitoredField is present in a reply to SETTINGS while a client of a proxy runs MONITOR at the master.
const MonitoredField = "monitored"

// Sender describes a client of a proxy.
type Sender struct {
	ID, Addr, LocalAddr, Name, User, LibName, LibVersion string

	Login string // "HELLO" while the client logs in with that command, for which the proxy sends AUTH
}

func (s *Sender) fields() [8]*string {
	return [...]*string{&s.ID, &s.Addr, &s.LocalAddr, &s.Name, &s.User, &s.LibName, &s.LibVersion, &s.Login}
}

// AppendIntroduction appends the notice that gives the sender a number.
func (s Sender) AppendIntroduction(b []byte, number int) []byte {
	return s.appendFields(strconv.AppendInt(append(b, "@="...), int64(number), 10))
}

// AppendRefusal appends the notice that the sender has failed to log in as user.
func (s Sender) AppendRefusal(b []byte, user string) []byte {
	return s.appendFields(appendEscaped(append(b, "@!"...), user))
}

func (s Sender) appendFields(b []byte) []byte {
	for _, f := range s.fields() {
		b = appendEscaped(append(b, ' '), *f)
	}
	return append(b, '\n')
}

// maxSenderField is how many bytes of a text a notice carries. Clients choose these texts, and nodes keep them.
const maxSenderField = 256

func appendEscaped(b []byte, text string) []byte {
	for _, c := range []byte(text[:min(len(text), maxSenderField)]) {
		if c <= ' ' || c == '%' {
			b = hex.AppendEncode(append(b, '%'), []byte{c})
		} else {
			b = append(b, c)
		}
	}
	return b
}

func parseSender(text string) (s Sender) {
	for _, f := range s.fields() {
		*f, text, _ = strings.Cut(text, " ")
		*f, _ = url.PathUnescape(*f)
	}
	return s
}

// AppendSenderRun appends consecutive requests of one sender to a list. internal means that the proxy has made them.
func AppendSenderRun(b []byte, number int, internal bool, requests uint64) []byte {
	if b = append(b, ' '); internal {
		b = append(b, '-')
	}
	if b = strconv.AppendInt(b, int64(number), 10); requests != 1 {
		b = strconv.AppendUint(append(b, '*'), requests, 10)
	}
	return b
}

// Senders is what a node knows of the senders on one connection. It only copies the notices, and decodes them when a
// request turns out to be slow, denied or monitored. The zero value knows no sender.
type Senders struct {
	known    []string // encoded, by number
	list     []byte
	rest     []byte // the runs of list that have not been decoded
	ahead    int64  // by how many requests the connection is past the decoded runs
	number   uint64 // of the last decoded run
	internal bool
}

// Take consumes the notice at the start of in and returns its size, or 0 without a complete and valid one.
func (t *Senders) Take(in []byte, refused func(s Sender, user string)) (size int) {
	const longestSender = 32 * maxSenderField
	end := bytes.IndexByte(in, '\n')
	switch {
	case end < 2 || in[0] != '@':
		return 0
	case in[1] == ' ':
		t.list = append(t.list[:0], in[1:end]...)
		t.rest, t.ahead = t.list, 0
	case in[1] == '!':
		user, sender, _ := strings.Cut(string(in[2:end]), " ")
		user, _ = url.PathUnescape(user)
		refused(parseSender(sender), user)
	default:
		number, sender, ok := cutNumber(in[:end], "@=")
		if !ok || number >= MaxSenders || len(sender) == 0 || len(sender) > longestSender {
			return 0
		}
		t.known = append(t.known, make([]string, max(0, int(number)+1-len(t.known)))...)
		t.known[number] = string(sender[1:])
	}
	return end + 1
}

// Next moves on to the connection's next request.
func (t *Senders) Next() { t.ahead++ }

// Current returns the sender of the current request, whose ID is empty if the proxy has named none.
func (t *Senders) Current() (s Sender, internal bool) {
	for t.ahead > 0 {
		var ok bool
		t.rest, t.internal = bytes.CutPrefix(bytes.TrimPrefix(t.rest, []byte(" ")), []byte("-"))
		if t.number, t.rest, ok = cutNumber(t.rest, ""); !ok {
			return Sender{}, false
		}
		var requests uint64
		requests, t.rest, _ = cutNumber(t.rest, "*")
		t.ahead -= max(1, int64(requests))
	}
	if t.number < uint64(len(t.known)) {
		s = parseSender(t.known[t.number])
	}
	return s, t.internal
}
