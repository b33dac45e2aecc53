package election

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/api"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/floating"
	"holdfast/election/internal/group"
	"holdfast/election/topology"
)

// floatingAddress carries out the decisions of package floating for one group. Only the main loop accesses it. It needs
// no timer: the address can move only to a proxy that reports, so the leader decides at each report.
type floatingAddress struct {
	machines   floating.Machines
	clients    floating.Clients
	endpoints  endpointChecks
	committing bool
	gate       string // why the leader could not raise the feature level; "" if it did not have to
}

// Float implements api.Local.
func (lc local) Float(name string, r topology.FloatingReport) (reply topology.FloatingReply, err error) {
	err = api.ErrNoSuchMaster
	lc.s.loop.look(func(l *loop) {
		state := l.machine.State()
		switch g, m := state.Groups[name], l.groups[name]; {
		case g == nil || m == nil:
		case g.ID != r.GroupID:
			err = errors.New("ERR this sentinel monitors another group of that name")
		default:
			reply, err = m.floating.hear(l, state, g, r, time.Now()), nil
		}
	})
	return reply, err
}

func (f *floatingAddress) hear(l *loop, state *group.State, g *group.Group, r topology.FloatingReport, now time.Time) topology.FloatingReply {
	if f.machines == nil {
		f.machines, f.clients, f.endpoints = floating.Machines{}, floating.Clients{}, endpointChecks{}
	}
	v := f.view(l, state, g, now)
	f.machines.Hear(r, v.Members, now)
	leads := l.leads() && l.s.raft.HearsMajority() // a leader that is cut off must not keep its own proxy out of doubt
	reply := topology.FloatingReply{Floating: g.Floating.In(g.Opened.Epoch), Leads: leads, Listed: f.clients.Update(r, now)}
	reply.Wake = f.clients.Take(r, now)
	reply.HolderFails, reply.HolderUnproven, reply.HolderServes = v.HolderFails(), v.HolderUnproven(), v.HolderServes()
	if r.Machine != l.id && r.Host != "" {
		reply.Ports = f.endpoints.results(l, r, r.Holds || reply.HolderFails, now)
	}
	if reply.Leads {
		f.move(l, state, g, v)
		reply.Refusal = cmp.Or(v.Refusal(r.Machine), f.gate)
	}
	return reply
}

func (f *floatingAddress) view(l *loop, state *group.State, g *group.Group, now time.Time) floating.View {
	v := floating.View{Floating: g.Floating, Machines: f.machines, Members: state.SentinelIDs(), DownAfter: g.Settings.DownAfter, Now: now, Deaf: l.isDeaf(now)}
	v.Master, _, _ = net.SplitHostPort(g.Master.Addr) // holdfast serve names a machine by its host
	v.Nodeless = slices.Clone(v.Members)
	for addr := range g.Nodes {
		host, _, _ := net.SplitHostPort(addr)
		v.Nodeless = slices.DeleteFunc(v.Nodeless, func(id string) bool { return id == host })
	}
	for _, r := range l.reports {
		served, is := r.Served[g.Name]
		v.Vouched = v.Vouched || is && served == g.Floating.Generation && now.Sub(r.at) < reportLasts
	}
	return v
}

// move commits the next holder, if there is one. The setting is an operator's request, so it raises the feature level.
func (f *floatingAddress) move(l *loop, state *group.State, g *group.Group, v floating.View) {
	next, answers := v.Choose(), l.groups[g.Name].answers
	if f.gate = ""; next == nil || answers == nil || f.committing {
		return
	}
	var c group.Command = next
	if level := state.MissingLevel(g.Name, c); level > protocol.BaseLevel {
		var err error
		if c, err = failover.SetFeatureLevel(g, answers, level, v.Now); err != nil {
			f.gate = strings.TrimPrefix(err.Error(), "ERR ")
			return
		}
	}
	f.committing = true
	l.commit(g.Name, c, v.Now, func(error) { f.committing = false })
}

// describe adds the holder and the conditions to a snapshot that has the group.
func (f *floatingAddress) describe(l *loop, snap *api.Snapshot, state *group.State, g *group.Group) {
	v, described := f.view(l, state, g, snap.At), snap.Groups[g.Name]
	described.AddressHeld = v.IsHeld()
	snap.Groups[g.Name] = described
	var cs protocol.Conditions
	gone := map[string]bool{}
	for _, p := range described.Proxies {
		gone[p.Machine] = p.Gone()
	}
	if snap.Leads && !v.Deaf {
		cs = v.Conditions(f.gate, gone)
	} else if why := v.Unserved(gone); why != "" && g.Floating.Generation > 0 && (snap.Leads || snap.Leader == "") {
		cs.Noticef(protocol.KindAddressUnserved, "as far as this sentinel hears, %s", why)
	}
	snap.Conditions = append(snap.Conditions, cs.InGroup(g.Name)...)
}
