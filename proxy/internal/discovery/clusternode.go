package discovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	dial "holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
)

// clusterNode is a node that a clusterWatch polls.
type clusterNode struct {
	link   clusterLink // while asking is true, only the goroutine of the poll may use the connection
	asking bool
	asked  time.Time // when the last poll began
	failed bool      // the last poll has failed
}

type clusterAnswer struct {
	node *clusterNode
	view *cluster.View
	err  error
}

// isSilent reports whether the last poll has failed or is overdue. n may be nil.
func (n *clusterNode) isSilent() bool {
	return n != nil && (n.failed || n.asking && time.Since(n.asked) >= silentAfter)
}

// clusterLink is the connection on which a node is polled.
type clusterLink struct {
	source *Source
	addr   string
	conn   *dial.Conn // nil while disconnected

	stateDue time.Time // when to send the next CLUSTER INFO

	// These settings of the node are read once per connection.
	endpoint     endpointType
	fullCoverage bool // cluster-require-full-coverage is yes
}

// view asks the node about its cluster. After an error, the caller must close the link.
func (l *clusterLink) view(ctx context.Context) (*cluster.View, error) {
	ctx, cancel := context.WithTimeout(ctx, max(clusterTimeout, l.source.cfg.ConnectTimeout))
	defer cancel()
	if err := l.connect(ctx); err != nil {
		return nil, withClusterAdvice(err)
	}
	reply, err := l.conn.Do(ctx, "CLUSTER", "NODES")
	if err != nil {
		return nil, withClusterAdvice(err)
	}
	v, err := cluster.ParseNodes(reply.Text, l.addr)
	if err != nil {
		return nil, err
	}
	if !v.HasSlots() {
		return nil, errors.New("the node knows no master with slots: create the cluster, or add the node to it")
	}
	if v.Hostnames = l.endpoint.isHostname; l.endpoint.isUnknown {
		v.Gateway = gateway(l.addr, l.source.cfg.Cluster)
	}
	l.checkState(ctx)
	return v, nil
}

// checkState records whether the node refuses requests with -CLUSTERDOWN. Only health reports use that, so
// it is skipped in rapid polls, and a failure is tolerated.
func (l *clusterLink) checkState(ctx context.Context) {
	if time.Now().Before(l.stateDue) {
		return
	}
	info, _ := l.conn.Do(ctx, "CLUSTER", "INFO")
	l.source.cluster.down.Store(l.addr, strings.Contains(info.Text, "cluster_state:fail"))
	l.stateDue = time.Now().Add(clusterPoll / 2)
	if strings.HasPrefix(info.Text, "NOPERM ") { // do not flood ACL LOG
		l.stateDue = time.Now().Add(time.Minute)
	}
}

func (l *clusterLink) connect(ctx context.Context) (err error) {
	if l.conn != nil {
		return nil
	}
	if l.conn, err = l.source.dialNode(ctx, l.addr); err != nil {
		return err
	}
	// Error replies are ignored. Managed services disable CONFIG, so the preferred kind of address is
	// taken from CLUSTER SLOTS.
	slots, _ := l.conn.Do(ctx, "CLUSTER", "SLOTS")
	l.endpoint = endpointTypeOf(slots)
	coverage, _ := l.conn.Do(ctx, "CONFIG", "GET", "cluster-require-full-coverage")
	l.fullCoverage = len(coverage.Elems) == 2 && coverage.Elems[1].Text == "yes"
	return nil
}

// endpointType is a node's cluster-preferred-endpoint-type. The zero value stands for ip.
type endpointType struct{ isHostname, isUnknown bool }

// endpointTypeOf derives the type from how the reply to CLUSTER SLOTS names the masters.
func endpointTypeOf(slots resp.Value) (t endpointType) {
	for _, entry := range slots.Elems {
		if len(entry.Elems) >= 3 && len(entry.Elems[2].Elems) > 0 {
			host := entry.Elems[2].Elems[0]
			t.isUnknown = t.isUnknown || host.Null
			t.isHostname = t.isHostname || host.Text != "" && net.ParseIP(host.Text) == nil
		}
	}
	return t
}

// gateway returns the host that leads to the nodes of unknown endpoint, given that one of them has answered
// at addr. It is always that of a seed: a host from the address map may lead to a single node.
func gateway(addr string, seeds []string) string {
	hostOf := func(addr string) string {
		host, _, _ := net.SplitHostPort(addr)
		return host
	}
	return hostOf(seeds[max(0, slices.IndexFunc(seeds, func(seed string) bool { return hostOf(seed) == hostOf(addr) }))])
}

func (l *clusterLink) close() {
	if l.conn != nil {
		l.conn.Close()
		l.conn = nil
	}
}

// withClusterAdvice adds a remedy to the error replies that a wrong configuration causes.
func withClusterAdvice(err error) error {
	reply, _ := errors.AsType[resp.Error](err)
	switch text := string(reply); {
	case strings.HasPrefix(text, "NOAUTH"), strings.HasPrefix(text, "WRONGPASS"), strings.HasPrefix(text, "ERR AUTH"):
		return fmt.Errorf("the proxy cannot log in to read the layout: check auth-user and auth-pass: %w", err)
	case strings.HasPrefix(text, "NOPERM"):
		return fmt.Errorf("auth-user needs +cluster|nodes +cluster|slots +cluster|myid: %w", err)
	case strings.Contains(text, "cluster support disabled"), strings.HasPrefix(text, "ERR unknown command"):
		return fmt.Errorf("the server is not a cluster node: name it with master or sentinels instead of cluster: %w", err)
	}
	return err
}
