package cluster

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// View is what one node knows about its cluster. It is sent to the new process in a reload, so the field
// names of View and Member must not change.
type View struct {
	Self      string            // the ID of the node that reported the view
	Members   map[string]Member // by node ID
	Moving    []int             // the slots that the reporting node migrates or imports
	Hostnames bool              // the cluster wants clients to use host names rather than IP addresses

	// Gateway is the host at which every node is dialed, each at its own port. It is empty unless the nodes
	// do not know where clients reach them (cluster-preferred-endpoint-type unknown-endpoint).
	Gateway string `json:",omitempty"`
}

// Member describes one node in a View.
type Member struct {
	IP, Hostname, Port string
	Master             string   // the ID of a replica's master, or "-" if that is unknown; empty for a master
	Epoch              uint64   // the config epoch; a replica has that of its master
	Slots              [][2]int // inclusive ranges
	Failed             bool     // a majority of the masters considers the node down
	Connected          bool     // the reporting node has a working link to the node
}

// ParseNodes reads the reply to CLUSTER NODES from the node that was dialed at from. It ignores flags and
// address fields that it does not know.
func ParseNodes(text, from string) (*View, error) {
	v := &View{Members: map[string]Member{}}
	for line := range strings.Lines(strings.TrimSpace(text)) {
		if err := v.addLine(strings.Fields(line)); err != nil {
			return nil, fmt.Errorf("cannot read the line %.200q of CLUSTER NODES: %w", line, err)
		}
	}
	self, ok := v.Members[v.Self]
	if !ok {
		return nil, errors.New("the reply to CLUSTER NODES does not list the node itself")
	}
	if self.IP == "" { // a node learns its address only when it meets another one
		self.IP, self.Port, _ = net.SplitHostPort(from)
		v.Members[v.Self] = self
	}
	return v, nil
}

// addLine adds a line with the fields: ID, address, flags, master, ping, pong, epoch, link, slots.
func (v *View) addLine(f []string) (err error) {
	if len(f) < 8 {
		return errors.New("too few fields")
	}
	flags := strings.Split(f[2], ",")
	if slices.Contains(flags, "handshake") { // the ID is a placeholder
		return nil
	}
	if slices.Contains(flags, "myself") {
		v.Self = f[0]
	}
	m := Member{Failed: slices.Contains(flags, "fail"), Connected: f[7] == "connected" && !slices.Contains(flags, "fail?")}
	if !slices.Contains(flags, "master") && !slices.Contains(flags, "primary") {
		m.Master = f[3]
	}
	m.setAddress(f[1])
	if m.Epoch, err = strconv.ParseUint(f[6], 10, 64); err != nil {
		return err
	}
	for _, field := range f[8:] {
		span, moving, err := parseSlotField(field)
		switch {
		case err != nil:
			return err
		case moving:
			v.Moving = append(v.Moving, span[0])
		case m.Master == "":
			m.Slots = append(m.Slots, span)
		}
	}
	v.Members[f[0]] = m
	return nil
}

// setAddress reads ip:port@busport[,hostname[,name=value...]].
func (m *Member) setAddress(field string) {
	parts := strings.Split(field, ",")
	addr, _, _ := strings.Cut(parts[0], "@")
	m.IP, m.Port = splitAnnounced(addr)
	if len(parts) > 1 && !strings.Contains(parts[1], "=") {
		m.Hostname = parts[1]
	}
}

// parseSlotField reads a slot, a range first-last, or a migration [slot->-id] or [slot-<-id].
func parseSlotField(field string) (span [2]int, moving bool, err error) {
	text, moving := strings.CutPrefix(field, "[")
	from, to, isRange := strings.Cut(text, "-")
	if moving || !isRange {
		to = from
	}
	first, errFirst := strconv.Atoi(from)
	last, errLast := strconv.Atoi(to)
	if errFirst != nil || errLast != nil || first > last || last >= Slots {
		return span, false, fmt.Errorf("invalid slots %q", field)
	}
	return [2]int{first, last}, moving, nil
}

// hasOwnPort reports whether a member's port tells it from all other members that have not failed.
func (v *View) hasOwnPort(id string) bool {
	port := v.Members[id].Port
	for other, m := range v.Members {
		if other != id && m.Port == port && !m.Failed {
			return false
		}
	}
	return true
}

// HasSlots reports whether any member owns a slot.
func (v *View) HasSlots() bool { return v.SameCluster(v) }

// SameCluster reports whether other lists a node that owns slots in v, or a replica that has taken over
// exactly its master's slots. A cluster has no ID of its own, and any other node proves nothing, because it
// keeps its ID when it is reset and joins another cluster.
func (v *View) SameCluster(other *View) bool {
	for id, m := range v.Members {
		there, listed := other.Members[id]
		promoted := there.Epoch > m.Epoch && len(there.Slots) > 0 && slices.Equal(there.Slots, v.Members[m.Master].Slots)
		if listed && len(m.Slots) > 0 || promoted {
			return true
		}
	}
	return false
}

// HasLeft reports whether the node behind v knows none of the other owners of slots among the given views. After
// CLUSTER RESET it keeps its ID and its epoch, so as a cluster of its own it could outbid them for their slots.
func (v *View) HasLeft(views map[string]*View) (left bool) {
	for _, other := range views {
		if other.Self == v.Self || len(other.Members[other.Self].Slots) == 0 {
			continue
		}
		if _, known := v.Members[other.Self]; known {
			return false
		}
		left = true
	}
	return left
}

// Majority returns a view of the cluster that more than half of the given number of voters have reported,
// or nil.
func Majority(views map[string]*View, voters int) *View {
	for _, v := range views {
		votes := 0
		for _, other := range views {
			if v.SameCluster(other) {
				votes++
			}
		}
		if votes > voters/2 {
			return v
		}
	}
	return nil
}
