package protocol

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Condition is a health problem or notice that a node, sentinel or proxy reports, for `holdfast
// status` to print. It is sent as a line of INFO:
//
//	holdfast_problem<N>:<kind> <text>
//	holdfast_notice<N>:<kind> <text>
//
// A sentinel watches several groups, and writes <kind>@<group> for a condition of one of them. The subject and
// the time follow in lines of their own, which 0.4.0 neither sends nor reads:
//
//	holdfast_notice<N>_subject:<subject>
//	holdfast_notice<N>_since:<Unix seconds>
type Condition struct {
	// Problem is set if clients are not served or a node cannot rejoin. Any other condition is a notice.
	Problem bool
	// Kind is one word that programs can match, such as "replica-slow". Package verdict declares all kinds.
	Kind string
	// Group names the replication group that the condition applies to. It is empty if the condition
	// applies to all of the component's groups.
	Group string
	// Text says what is wrong, where, and what to do.
	Text string
	// Subject has the addresses or names of what the condition is about, separated by spaces. It is empty if that is
	// the reporter itself, or if the reporter runs 0.4.0 or older.
	Subject string
	// Since is when the condition began, or zero if that is unknown. It is a whole second in UTC, so that == works.
	Since time.Time
}

// Conditions lists the current health problems and notices of one node, sentinel or proxy.
type Conditions []Condition

// ProxySection is the INFO section in which a proxy reports its problems and notices. Nodes, and
// proxies of earlier releases, return an empty reply for this section.
const ProxySection = "proxy"

// KindRaftDiskFailed is the Condition.Kind that a sentinel reports when it cannot write its raft log
// to disk.
const KindRaftDiskFailed = "raft-disk-failed"

// KindRaftDiskFull is the Condition.Kind that a sentinel reports when its raft log has no room to grow.
const KindRaftDiskFull = "raft-disk-full"

// KindLeaderDeaf marks a leading sentinel that lacks the reports of a majority, and so starts no failover.
const KindLeaderDeaf = "leader-deaf"

// KindLeaderStalled marks a leading sentinel that cannot commit to the raft log.
const KindLeaderStalled = "leader-stalled"

// KindAddressUnserved says that clients are not served at the floating address. As a notice, it comes from a sentinel
// that cannot be sure.
const KindAddressUnserved = "address-unserved"

// KindPasswordComment is the Condition.Kind that a component reports while it takes a comment for a password.
const KindPasswordComment = "password-comment"

// KindTLSOptional is the Condition.Kind that a sentinel reports while it has tls-group-optional.
const KindTLSOptional = "tls-optional"

const (
	problemField = "holdfast_problem"
	noticeField  = "holdfast_notice"
)

// Problemf adds a condition in which clients are not served or a node cannot rejoin.
func (cs *Conditions) Problemf(kind, format string, args ...any) {
	*cs = append(*cs, Condition{Problem: true, Kind: kind, Text: fmt.Sprintf(format, args...)})
}

// Noticef adds a notice: a condition that is worth reporting but does not keep clients from being
// served.
func (cs *Conditions) Noticef(kind, format string, args ...any) {
	*cs = append(*cs, Condition{Kind: kind, Text: fmt.Sprintf(format, args...)})
}

// About sets the Subject of the condition that was added last, and returns cs.
func (cs Conditions) About(subjects ...string) Conditions {
	cs[len(cs)-1].Subject = strings.Join(subjects, " ")
	return cs
}

// Began sets the Since of the condition that was added last. It ignores the zero time, and that of Unix.
func (cs Conditions) Began(at time.Time) {
	if at.Unix() > 0 {
		cs[len(cs)-1].Since = time.Unix(at.Unix(), 0).UTC()
	}
}

// NotInForce adds a notice for each warning about a line of the configuration. The group may be "".
func (cs *Conditions) NotInForce(group string, warnings []string) {
	for _, text := range warnings {
		*cs = append(*cs, Condition{Kind: "not-in-force", Group: group, Text: text})
	}
}

// InGroup sets the Group of every condition to name, and returns cs.
func (cs Conditions) InGroup(name string) Conditions {
	for i := range cs {
		cs[i].Group = name
	}
	return cs
}

// Err returns the problems as one error, or nil if there are only notices.
func (cs Conditions) Err() error {
	var problems []error
	for _, c := range cs {
		if c.Problem {
			problems = append(problems, errors.New(c.Text))
		}
	}
	return errors.Join(problems...)
}

// InfoLines returns the conditions as lines of INFO. Line breaks in a text become spaces.
func (cs Conditions) InfoLines() string {
	var b strings.Builder
	count := map[string]int{}
	for _, c := range cs {
		field := noticeField
		if c.Problem {
			field = problemField
		}
		if c.Group != "" {
			c.Kind += "@" + c.Group
		}
		fmt.Fprintf(&b, "%s%d:%s %s\r\n", field, count[field], c.Kind, strings.Join(strings.Fields(c.Text), " "))
		if c.Subject != "" {
			fmt.Fprintf(&b, "%s%d_subject:%s\r\n", field, count[field], strings.Join(strings.Fields(c.Subject), " "))
		}
		if !c.Since.IsZero() {
			fmt.Fprintf(&b, "%s%d_since:%d\r\n", field, count[field], c.Since.Unix())
		}
		count[field]++
	}
	return b.String()
}

// ParseConditions returns the conditions among the fields of an INFO reply, problems first.
func ParseConditions(info map[string]string) (cs Conditions) {
	for _, field := range []string{problemField, noticeField} {
		for i := 0; info[field+strconv.Itoa(i)] != ""; i++ {
			name := field + strconv.Itoa(i)
			kind, text, _ := strings.Cut(info[name], " ")
			kind, group, _ := strings.Cut(kind, "@")
			cs = append(cs, Condition{Problem: field == problemField, Kind: kind, Group: group, Text: text, Subject: info[name+"_subject"]})
			if since, err := strconv.ParseInt(info[name+"_since"], 10, 36); err == nil { // JSON cannot hold every larger time
				cs.Began(time.Unix(since, 0))
			}
		}
	}
	return cs
}

// KindDamagedFile is the kind of the condition, and of the Event, that names a damaged file of a node or sentinel. The
// condition is a problem until the component has repaired itself.
const KindDamagedFile = "damaged-file"

// DamagedLogReply, followed by a file's name, is the error reply of a sentinel that waits for the repair of its raft log.
// With another code, some client libraries would fail instead of asking the next sentinel.
const DamagedLogReply = "LOADING " + KindDamagedFile + " "

// DamagedLogRemedy tells the operator of such a sentinel what to do.
const DamagedLogRemedy = "start the other sentinels, which repair it if they are a majority. Otherwise stop this one, move raft.db and snapshots out of its dir, and start it. " +
	"That loses each failover or setting that no running sentinel has recorded, and with a failover possibly acknowledged writes. " +
	"If no sentinel has intact files, see docs/recovery.md#most-sentinels-are-lost"
