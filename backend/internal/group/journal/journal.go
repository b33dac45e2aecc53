// Package journal records for the group's history when a master has refused writes or found copies that differ, and
// how its users have changed.
// Only the master records, so a replicated change appears once, and a replayed one never. Any node records that it has
// discarded acknowledged writes, found a damaged file, or changed its own data. The journal is in memory;
// the sentinels read it from INFO, and store it.
package journal

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/internal/engine"
	"holdfast/backend/protocol"
)

const (
	keptOfSeries, keptOfKind, comparedUsers = 16, 48, 100 // these limit the size of INFO

	sameOutage = 10 * time.Second // refusals of one cause that are closer than this are one event
	unread     = 12 * time.Second // the sentinels may not have read an event that is younger
)

var (
	serial   = regexp.MustCompile(`[a-f]*\d.*|[-_:.][^-_:.]*$`) // the end of a name, in which generated names differ
	password = regexp.MustCompile(`(?s)([<>]|^[#!]).*`)         // a rule that was given in place of a name
)

// Journal is a node's journal. The engine lock guards it.
type Journal struct {
	*engine.State
	Users *acl.Users

	told    protocol.Journal
	text    string            // told as JSON; "" if that is outdated
	batch   time.Time         // identifies the batch of requests that made the pending changes
	pending map[string]change // by user
	omitted int               // the changes of users that found no room since summed
	summed  time.Time         // when an event last gave their number
}

type change struct {
	at            time.Time
	before, after string
}

func (j *Journal) leads() bool { return j.Role.Managed && j.Unit.Leads }

func (j *Journal) add(e protocol.Event) {
	j.told.Events, _ = e.AddTo(j.told.Events, keptOfSeries, keptOfKind)
	j.text = ""
}

// Refused records that writes were refused between two times.
func (j *Journal) Refused(cause string, from, until time.Time) {
	e := protocol.Event{At: from, Until: until, Kind: "writes", Text: "refused: " + cause, Series: cause}
	for _, o := range j.told.Events {
		if o.Text == e.Text && from.Sub(o.Until).Abs() < sameOutage {
			e.At = o.At
		}
	}
	j.add(e)
}

// Note records an event. If it concerns this node alone, the sentinels add the node's address.
func (j *Journal) Note(kind, text string) {
	j.add(protocol.Event{At: time.Now(), Kind: kind, Text: text})
}

// Lost records a loss once, although a full resync that fails discards the same writes again.
func (j *Journal) Lost(loss protocol.Loss) {
	all := j.told.Losses
	if !slices.ContainsFunc(all, func(o protocol.Loss) bool { o.At = loss.At; return o == loss }) {
		loss.At = time.Now().UTC()
		j.told.Losses, j.text = append(all[max(0, len(all)+1-keptOfSeries):], loss), ""
	}
}

// UserChanged is acl.Users.OnChange. Only the net effect of a batch counts, because a reload may undo its own steps.
func (j *Journal) UserChanged(name, before, after string) {
	if !j.leads() {
		j.told.Led, j.told.Users, j.text = time.Time{}, nil, ""
		return
	}
	if j.pending == nil || !j.batch.Equal(j.Began) {
		j.flush()
	}
	if c, ok := j.pending[name]; ok {
		before = c.before
	}
	j.pending[name], j.told.UsersAt = change{time.Now(), before, after}, time.Time{}
}

func (j *Journal) flush() {
	for _, name := range slices.Sorted(maps.Keys(j.pending)) {
		if c := j.pending[name]; c.before != c.after {
			e := protocol.UserEvent(c.at, shown(name), c.before, c.after)
			if was, is := strings.Count(c.before, " #"), strings.Count(c.after, " #"); e.Text == "changed" && was != is {
				e.Text += fmt.Sprintf(", number of passwords from %d to %d", was, is) // while the files differ, a user has those of all
			}
			e.Series = serial.ReplaceAllString(e.Subject, "*")
			recent := slices.DeleteFunc(slices.Clone(j.told.Events), func(o protocol.Event) bool { return c.at.Sub(o.At).Abs() > unread })
			if with, _ := e.AddTo(recent, keptOfSeries, keptOfKind); len(with) > len(recent) {
				j.add(e)
			} else {
				j.omitted++
			}
		}
	}
	j.pending, j.batch = map[string]change{}, j.Began
}

// shown makes a user's name safe for a terminal, and for parsers of INFO that take "=" for structure.
func shown(name string) string {
	return strings.ReplaceAll(url.PathEscape(fmt.Sprintf("%.64s", password.ReplaceAllString(name, "..."))), "=", "%3D")
}

// Text returns the protocol.Journal as JSON, or "" if it is empty.
func (j *Journal) Text() string {
	j.flush()
	t, now := &j.told, time.Now().UTC()
	if j.omitted > 0 && time.Since(j.summed) >= time.Second {
		j.add(protocol.Event{At: now, Kind: "users", Text: fmt.Sprint(j.omitted, " more users changed")})
		j.omitted, j.summed = 0, time.Now()
	}
	if j.leads() == t.Led.IsZero() { // the role has changed
		if *t, j.text = (protocol.Journal{Events: t.Events, Losses: t.Losses}), ""; j.leads() {
			t.Led = now
		}
	}
	if j.leads() && t.UsersAt.IsZero() {
		t.Users, t.UsersAt, j.text = map[string]string{}, now, ""
		for name, sum := range j.Users.Checksums(comparedUsers) {
			t.Users[shown(name)] = max(t.Users[shown(name)], sum) // two names may be shown alike
		}
	}
	if j.text == "" && (j.leads() || t.Events != nil || t.Losses != nil) {
		j.text = t.String()
	}
	return j.text
}
