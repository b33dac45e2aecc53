package backend

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/conf"
)

// Compare returns how a replica differs from its master, in its data and in the state that docs/internals/protocol.md
// lists under "State that a node infers". That is possible only while both are idle at the same position. Compare
// never waits, because either node may be frozen.
func (n *Node) Compare(master *Node) (compared bool, difference error) {
	for _, node := range []*Node{n, master} {
		if !node.Mu.TryLock() {
			return false, nil
		}
		defer node.Mu.Unlock()
		if node.Stopped || node.Loading.Load() {
			return false, nil
		}
	}
	if !master.Role.Serving || !n.upstream.Connected() || n.Stream.Position() != master.Stream.Position() {
		return false, nil
	}
	if n.Stream.History().ID != master.Stream.History().ID { // a forced resync has yet to close the link
		return false, nil
	}
	return true, errors.Join(
		compareLines(n.Store.Describe(), master.Store.Describe()),
		compareLines(n.describeSetup(), master.describeSetup()),
		compareLines(n.describeStream(), master.describeStream()),
		n.links.replies.Compare(&master.links.replies),
		compareLines(n.hub.cursors.log.Describe(&master.hub.cursors.log), master.hub.cursors.log.Describe(&n.hub.cursors.log)),
	)
}

// Epochs returns the epoch that the node has promised, and the one of which it is the master, or 0. It takes no lock.
func (n *Node) Epochs() (promised, led uint64) {
	st := n.SharedRole.Load()
	if st.Kind == role.Master {
		led = st.ActedEpoch
	}
	return st.Epoch, led
}

// HasRole reports whether the node is a master or a replica. It takes no lock.
func (n *Node) HasRole() bool { return n.SharedRole.Load().Kind != role.None }

// MessageLogID changes when the node has restarted, taken a new copy, discarded the end of its stream or caught up with
// a restarted node. It is 0 until the log begins.
func (n *Node) MessageLogID() uint64 { return uint64(n.hub.cursors.log.ID()) }

// describeSetup lists the setup both as the node has recorded it and as it is in force.
func (n *Node) describeSetup() []string {
	lines := slices.Clone(n.scripts.Codes())
	_, changes, _ := groupsetup.Parse([]byte(n.setup.EncodeAll()))
	for _, c := range changes {
		// A master passes its source's heartbeats without a record, and a replica only estimates the end of a pause.
		// Visitors also run their script directly at a replica, which then has it alone, as in Redis.
		if c.Name != "group.source" && c.Name != "group.pause" && c.Text != "return redis.call(unpack(ARGV))" {
			lines = append(lines, fmt.Sprint("setup ", c))
		}
		if d := conf.Lookup(conf.Node, c.Name); d != nil && c.Kind == groupsetup.Setting {
			value, _ := n.Settings.Value(d.Name)
			lines = append(lines, "setting "+d.Name+" "+value)
		}
	}
	for _, u := range n.users.All() {
		lines = append(lines, "user "+u.Name()+" "+u.Rules())
	}
	return lines
}

func (n *Node) describeStream() []string {
	_, holders, _ := strings.Cut(n.Stream.Here().CommitInfo, ":")
	lines := []string{"holders " + holders}
	if stamps := n.Stream.Stamps(); n.Config().BackupURL != "" && n.Config().AOFUseRDBPreamble { // only a preamble keeps them
		lines = append(lines, fmt.Sprint("last write ", stamps.WriteEnd(), stamps.TimeAt(repl.Everything)))
	}
	return lines
}

// compareLines ignores their order.
func compareLines(got, want []string) error {
	slices.Sort(got)
	slices.Sort(want)
	if slices.Equal(got, want) {
		return nil
	}
	return fmt.Errorf("only the replica has %.300q, only the master %.300q", someMissing(got, want), someMissing(want, got))
}

func someMissing(lines, in []string) []string {
	lines = slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(in, line) })
	return lines[:min(len(lines), 3)]
}
