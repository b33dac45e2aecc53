package discovery

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/tasks"
)

// Layout returns the cluster's latest layout. It is nil until a node has answered, and without a cluster.
func (s *Source) Layout() *cluster.Layout {
	if s.cluster == nil {
		return nil
	}
	return s.cluster.layout.Load()
}

// Refresh reports a sign that the cluster's layout is out of date. It never blocks.
func (s *Source) Refresh() {
	if s.cluster != nil {
		tasks.TrySend(s.cluster.refresh, struct{}{})
	}
}

// PollError returns why the last poll of a cluster's master or seed has failed, or nil.
func (s *Source) PollError(addr string) error {
	if s.cluster == nil {
		return nil
	}
	stored, _ := s.cluster.trouble.Load(addr)
	err, _ := stored.(error)
	return err
}

// ReportsClusterDown reports whether the cluster's master at addr refuses requests with -CLUSTERDOWN.
func (s *Source) ReportsClusterDown(addr string) bool {
	stored, _ := s.cluster.down.Load(addr)
	down, _ := stored.(bool)
	return down
}

// Responds reports whether a cluster node has neither failed its last poll nor left one unanswered for a second.
func (s *Source) Responds(addr string) bool {
	asked, waiting := s.cluster.asked.Load(addr)
	return s.PollError(addr) == nil && (!waiting || time.Since(asked.(time.Time)) < time.Second)
}

// NoLayoutError explains why the layout of the cluster is not known yet.
func (s *Source) NoLayoutError() error {
	var reasons []string
	for _, addr := range s.cfg.Cluster {
		if err := s.PollError(addr); err != nil {
			reasons = append(reasons, addr+": "+err.Error())
		} else {
			reasons = append(reasons, addr+": no answer yet")
		}
	}
	return fmt.Errorf("the cluster's layout is not known (%s)", strings.Join(reasons, "; "))
}

// ClusterState identifies the cluster that a proxy serves. It is sent to the new process in a reload, so
// its field names must not change.
type ClusterState struct {
	Addrs []string // the seeds and all nodes
	View  *cluster.View
}

// ClusterState returns what the next process needs to find the cluster even if all seeds have left it.
// It returns nil if no layout is known.
func (s *Source) ClusterState() *ClusterState {
	l := s.Layout()
	if l == nil {
		return nil
	}
	state := &ClusterState{Addrs: slices.Clone(s.cfg.Cluster), View: l.View()}
	for addr := range l.Nodes {
		state.Addrs = append(state.Addrs, addr)
	}
	return state
}

// InheritCluster starts from the previous process's layout, if one of the configured seeds is among its
// addresses. It reports whether it did, and must be called before Run. state may be nil.
func (s *Source) InheritCluster(state *ClusterState) bool {
	isSeed := func(addr string) bool { return slices.Contains(s.cfg.Cluster, addr) }
	if state == nil || !slices.ContainsFunc(state.Addrs, isSeed) {
		return false
	}
	s.cluster.begin(map[string]*cluster.View{"": state.View})
	return true
}

// IsOtherCluster reports whether a node of another cluster answered the last poll of addr.
func (s *Source) IsOtherCluster(addr string) bool {
	return errors.Is(s.PollError(addr), errOtherCluster)
}
