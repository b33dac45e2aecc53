package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"holdfast/backend/peer"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// source is what `holdfast follow` was told to follow.
type source struct {
	*Group
	name   protocol.SitePeer
	info   resp.Info           // of its master
	report protocol.SiteReport // zero for a server
}

// openSource finds the master behind the addresses, and checks that it is one that can have a standby.
func openSource(ctx context.Context, p *Pair, o FollowOptions) (*source, error) {
	addrs, err := parseSource(o)
	if err != nil {
		return nil, err
	}
	answers := view.All(addrs, func(addr string) answer { return probe(ctx, p, addr) })
	i := slices.IndexFunc(answers, func(a answer) bool { return a.err == nil })
	if i < 0 && view.IsRefusal(answers[0].err) {
		return nil, fmt.Errorf("the source %s: %w", addrs[0], answers[0].err)
	}
	if i < 0 {
		return nil, fmt.Errorf("cannot reach the source at %s: %w; name a group's machines (port 6379, not the endpoint), a master, or Redis Sentinels", addrs[0], answers[0].err)
	}
	s := new(source)
	if s.name, err = recognize(addrs, answers[i].info, o.MasterName); err != nil {
		return nil, fmt.Errorf("%s %w", addrs[i], err)
	}
	s.Group = p.other(s.name)
	if err := s.read(ctx, p); err != nil {
		s.Close()
		return nil, fmt.Errorf("the source %s: %w", o.Source, err)
	}
	return s, nil
}

// parseSource returns the addresses with their ports. Its errors quote nothing that may hold a password.
func parseSource(o FollowOptions) ([]string, error) {
	addrs, usual := conf.SplitAddresses(o.Source), "6379"
	if len(addrs) == 0 || strings.ContainsAny(o.Source, "@/") {
		return nil, errors.New("SOURCE is a list of HOST or HOST:PORT; the login and TLS come from the settings source-password-file, source-user and source-ca")
	}
	if o.MasterName != "" {
		usual = "26379"
	}
	for i, addr := range addrs {
		host, port, err := net.SplitHostPort(addr)
		if err != nil {
			host, port = strings.Trim(addr, "[]"), usual
		}
		addrs[i] = net.JoinHostPort(host, port)
		if err := peer.CheckAddr(addrs[i]); err != nil {
			return nil, err
		}
	}
	return addrs, nil
}

// answer is what one address says about itself.
type answer struct {
	info resp.Info
	err  error
}

func probe(ctx context.Context, p *Pair, addr string) answer {
	conn, err := peer.Connect(ctx, p.Node, addr)
	if err != nil {
		return answer{err: err}
	}
	defer conn.Close()
	info, err := view.InfoOf(ctx, conn, "INFO")
	if err == nil {
		proxy, _ := view.InfoOf(ctx, conn, "INFO", "proxy") // in all other sections, a proxy looks like its master
		maps.Copy(info, proxy)
	}
	return answer{info, err}
}

// recognize decides from the INFO of one of the addresses what they are. An error continues a sentence about it.
func recognize(addrs []string, info resp.Info, masterName string) (name protocol.SitePeer, err error) {
	const instead = "is a Holdfast %s, which cannot feed a standby: name what is behind it, as in holdfast follow %s"
	name = protocol.SitePeer{Addrs: addrs, Group: info["holdfast_group"]}
	mode, holdfast := cmp.Or(info["redis_mode"], info["server_mode"]), info["holdfast_version"] != ""
	switch {
	case mode == "cluster" || info["backend"] == "cluster":
		err = errors.New("belongs to a cluster, and a group can follow only a single master: put holdfast proxy --cluster in front of it instead")
	case info["backend"] != "":
		err = fmt.Errorf(instead, "endpoint", info.Sub("shard0")["master"])
	case mode == "sentinel" && holdfast:
		err = fmt.Errorf(instead, "sentinel", info.Sub("master0")["address"])
	case mode == "sentinel":
		name.MasterName, err = chooseMaster(info, masterName)
	case masterName != "":
		err = errors.New("is not a Redis Sentinel: leave out --master-name")
	case holdfast && name.Group == "":
		err = errors.New("is a Holdfast node that belongs to no group: see holdfast status there")
	case holdfast && info["role"] == "slave":
		name.Nodes = []string{masterOf(info)}
	case !holdfast && len(addrs) > 1:
		err = errors.New("is a single server: name only the master, or the Redis Sentinels that monitor it")
	}
	return name, err
}

func chooseMaster(sentinel resp.Info, wanted string) (string, error) {
	var names []string
	for i := range sentinel.Int("sentinel_masters") {
		names = append(names, sentinel.Sub(fmt.Sprint("master", i))["name"])
	}
	if slices.Contains(names, wanted) || wanted == "" && len(names) == 1 {
		return cmp.Or(wanted, names[0]), nil
	}
	return "", fmt.Errorf("is a Redis Sentinel that monitors %q: choose one of these with --master-name", names)
}

func masterOf(replica resp.Info) string {
	return net.JoinHostPort(replica["master_host"], replica["master_port"])
}

// read connects to the master, and asks it about itself. Unlike later requests, it does not wait for a failover.
func (s *source) read(ctx context.Context, p *Pair) error {
	conn, addr, err := peer.ConnectMaster(ctx, p.Node, s.name)
	if err != nil {
		return err
	}
	s.conn = conn
	if s.info, err = view.InfoOf(ctx, conn, "INFO"); err != nil {
		return err
	}
	switch {
	case !s.name.IsServer():
		s.report, err = s.Report(ctx)
		s.name.Nodes = s.report.Nodes
	case peer.IsFence(masterOf(s.info)):
		err = errors.New("holdfast promote has fenced it; if no group has taken over, " + peer.LiftFence)
	case s.info["role"] != "master":
		err = fmt.Errorf("it is a replica: name its master, %s", masterOf(s.info))
	case s.name.MasterName != "":
		s.name.Nodes = []string{addr}
	}
	return err
}

// isPeerOf reports whether a group is paired with s already. A server may have another address after a failover.
func (s *source) isPeerOf(own protocol.SiteReport) bool {
	switch id := own.Followed.ID; {
	case !s.name.IsServer() || !own.Peer.IsServer():
		return own.Peer.Exists() && s.name.Group == own.Peer.Group
	case id == "" || own.State == protocol.SiteCopying:
		return s.name.SameName(own.Peer)
	default:
		return id == s.info["master_replid"] || id == s.info["master_replid2"]
	}
}
