package protocol

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Condition is a health problem or notice that a node, sentinel or proxy reports, for `holdfast
// status` to print. It is sent as a line of INFO:
//
//	holdfast_problem<N>:<kind> <text>
//	holdfast_notice<N>:<kind> <text>
//
// A sentinel watches several groups, and writes <kind>@<group> for a condition of one of them.
type Condition struct {
	// Problem is set if clients are not served or a node cannot rejoin. Any other condition is a notice.
	Problem bool
	// Kind is one word that programs can match, such as "replica-slow".
	Kind string
	// Group names the replication group that the condition applies to. It is empty if the condition
	// applies to all of the component's groups.
	Group string
	// Text says what is wrong, where, and what to do.
	Text string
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
		count[field]++
	}
	return b.String()
}

// ParseConditions returns the conditions among the fields of an INFO reply, problems first.
func ParseConditions(info map[string]string) (cs Conditions) {
	for _, field := range []string{problemField, noticeField} {
		for i := 0; info[field+strconv.Itoa(i)] != ""; i++ {
			kind, text, _ := strings.Cut(info[field+strconv.Itoa(i)], " ")
			kind, group, _ := strings.Cut(kind, "@")
			cs = append(cs, Condition{Problem: field == problemField, Kind: kind, Group: group, Text: text})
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
