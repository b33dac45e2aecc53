//lint:file-ignore ST1005 the error texts are those of Redis Sentinel

package discovery

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"holdfast/election/internal/group"
)

// Pending is a group that a client has added or changed before there was a raft log to store it in.
type Pending struct {
	Name    string            `json:"name"`
	Master  string            `json:"master,omitempty"` // from SENTINEL MONITOR; empty for a group of the configuration file
	Quorum  int               `json:"quorum,omitempty"`
	Options map[string]string `json:"options,omitempty"` // from SENTINEL SET, by lower-case name
}

// Pending returns the changes that wait for the raft log. The caller must not modify them.
func (a *Agent) Pending() []Pending { return a.file.get().Pending }

// Monitor stores a SENTINEL MONITOR. The sentinel then also looks for others through that master.
func (a *Agent) Monitor(name, master string, quorum int) error {
	return a.changePending(name, func(p *Pending) error {
		if p.Master != "" {
			return errors.New("Duplicate master name.")
		}
		p.Master, p.Quorum = master, quorum
		return nil
	})
}

// Set stores a SENTINEL SET, whose options the caller has validated.
func (a *Agent) Set(name string, options []group.Option) error {
	return a.changePending(name, func(p *Pending) error {
		next := map[string]string{}
		maps.Copy(next, p.Options)
		for _, o := range options {
			next[strings.ToLower(o.Name)] = o.Value
		}
		p.Options = next
		return nil
	})
}

// Forget drops the pending changes of a group.
func (a *Agent) Forget(name string) error {
	return a.file.update(func(r *record) error {
		r.Pending = slices.DeleteFunc(slices.Clone(r.Pending), func(p Pending) bool { return p.Name == name })
		return nil
	})
}

func (a *Agent) changePending(name string, change func(*Pending) error) error {
	return a.file.update(func(r *record) error {
		r.Pending = slices.Clone(r.Pending)
		i := slices.IndexFunc(r.Pending, func(p Pending) bool { return p.Name == name })
		if i < 0 {
			i, r.Pending = len(r.Pending), append(r.Pending, Pending{Name: name})
		}
		return change(&r.Pending[i])
	})
}
