package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"holdfast/backend/client"
	"holdfast/backend/peer"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// wayBack names the connections that may change the server's role, and its user at the group.
const wayBack = protocol.WayBackName

var errUnreachable = errors.New("cannot reach the server")

// server is the Redis or Valkey server at the other side of a pair. A command opens one connection to it, and never
// another. So it cannot act on what it knew before a restart of the server, or before another command's excludeOthers.
type server struct {
	conn    *client.Conn
	addr    string
	fence   string    // the one that names the group
	info    resp.Info // as of the last inspect
	unsaved error     // why the configuration file lacks the last change
}

// openServer connects to the peer, and checks that no Sentinel can change its role.
func openServer(ctx context.Context, p *Pair, own protocol.SiteReport) (*server, error) {
	addr := own.Peer.ServerAddr()
	conn, err := peer.Connect(ctx, p.Node, addr)
	if err != nil && own.State == protocol.SitePrimary {
		return nil, fmt.Errorf("%w %s: %w; this group takes the writes, and holdfast follow --stop gives up the way back", errUnreachable, addr, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%w %s: %w; if it is lost, holdfast promote --force lets this group take writes", errUnreachable, addr, err)
	}
	s := &server{conn: conn, addr: addr, fence: peer.Fence(own.Group)}
	if _, err = s.do(ctx, "CLIENT", "SETNAME", wayBack); err == nil {
		err = cmp.Or(s.checkNoSentinel(ctx), s.inspect(ctx))
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return s, nil
}

func (s *server) do(ctx context.Context, args ...string) (resp.Value, error) {
	v, err := s.conn.Do(ctx, args...)
	if err != nil {
		err = fmt.Errorf("%s at %s: %w", args[0], s.addr, err)
	}
	return v, err
}

// checkNoSentinel relies on the channel to which a Sentinel subscribes at every server that it monitors.
func (s *server) checkNoSentinel(ctx context.Context) error {
	const channel = "__sentinel__:hello"
	v, err := s.do(ctx, "PUBSUB", "NUMSUB", channel)
	if n := v.Pairs()[channel].Int; n > 0 {
		return fmt.Errorf("%s is monitored by Redis Sentinel (%d connected), which could undo the switch: stop and disable every Sentinel first", s.addr, n)
	}
	return err
}

func (s *server) inspect(ctx context.Context) error {
	v, err := s.do(ctx, "INFO")
	if err == nil {
		s.info = resp.ParseInfo(v.Text)
	}
	return err
}

func (s *server) setting(ctx context.Context, name string) (string, error) {
	v, err := s.do(ctx, "CONFIG", "GET", name)
	return v.Pairs()[name].Text, err
}

func (s *server) isMaster() bool { return s.info["role"] == "master" }

// isFenced reports whether the server has this group's fence.
func (s *server) isFenced() bool { return s.master() == s.fence }

// obeys reports whether the server follows the group, or has a fence that names no other.
func (s *server) obeys(group protocol.SiteReport) bool {
	return s.isFenced() || s.master() == peer.AnonymousFence || slices.Contains(group.Nodes, s.master())
}

func (s *server) master() string { return masterOf(s.info) }

func (s *server) end() protocol.StreamPoint {
	return protocol.StreamPoint{ID: s.info["master_replid"], Offset: uint64(s.info.Int("master_repl_offset"))}
}

// hasPoint reports whether the stream of a server or node, according to its INFO, has passed through p.
func hasPoint(info resp.Info, p protocol.StreamPoint) bool {
	return p.ID == info["master_replid"] && int64(p.Offset) <= info.Int("master_repl_offset") ||
		p.ID == info["master_replid2"] && int64(p.Offset) < info.Int("second_repl_offset")
}

// isCoveredBy reports whether the group, whose master has this INFO, provably has every write that the server has.
func (s *server) isCoveredBy(group resp.Info, p protocol.SitePromotion) bool {
	handedOver := s.end().ID == p.Old.ID && s.end().Offset <= p.Old.Offset && hasPoint(group, p.New)
	return handedOver || hasPoint(group, s.end()) || s.info.KeyCount() == 0 && s.info["loading"] == "0"
}

// keepAdvice says how to continue with the server's data in place of the group's. The last command restores its login.
func (s *server) keepAdvice() string {
	return fmt.Sprintf("%s, and here holdfast follow --replace %s and holdfast promote --back", peer.LiftFence, s.addr)
}

// excludeOthers closes the connections of other commands and of the group's masters. A REPLICAOF on which they have
// decided has then either taken effect, and shows in s.info, or never will.
func (s *server) excludeOthers(ctx context.Context) error {
	list, err := s.do(ctx, "CLIENT", "LIST", "TYPE", "normal")
	for line := range strings.Lines(list.Text) {
		fields := strings.Fields(line)
		if err == nil && slices.Contains(fields, "name="+wayBack) {
			_, err = s.do(ctx, "CLIENT", "KILL", "ID", strings.TrimPrefix(fields[0], "id="), "SKIPME", "yes")
		}
	}
	return cmp.Or(err, s.inspect(ctx))
}

// follow makes the server a replica, if possible also in its configuration file.
func (s *server) follow(ctx context.Context, master string) error {
	host, port, _ := net.SplitHostPort(master)
	if _, err := s.do(ctx, "REPLICAOF", host, port); err != nil {
		return err
	}
	s.save(ctx)
	return s.inspect(ctx)
}

func (s *server) save(ctx context.Context) { _, s.unsaved = s.conn.Do(ctx, "CONFIG", "REWRITE") }

// promote makes the server a master. The transaction keeps it from taking a write while a restart would still make it
// a replica.
func (s *server) promote(ctx context.Context) error {
	steps := [][]string{{"MULTI"}, {"REPLICAOF", "NO", "ONE"}, {"CONFIG", "REWRITE"}, {"EXEC"}}
	if s.unsaved != nil { // a forbidden CONFIG REWRITE would abort it
		steps = steps[1:2]
	}
	for _, step := range steps {
		v, err := s.do(ctx, step...)
		if len(v.Elems) == 2 {
			err, s.unsaved = v.Elems[0].Err(), v.Elems[1].Err()
		}
		if err != nil {
			return err
		}
	}
	return s.inspect(ctx)
}

// checkFence returns an error if being a replica would not stop the server's writes, or if the server refuses a command
// without which a switch could be neither finished nor canceled.
func (s *server) checkFence(ctx context.Context) error {
	readOnly, err := s.setting(ctx, "replica-read-only")
	if readOnly == "no" {
		return errors.New(s.addr + " takes writes even as a replica: run CONFIG SET replica-read-only yes there")
	}
	for _, harmless := range [][]string{{"MULTI"}, {"EXEC"}, {"CLIENT", "LIST", "TYPE", "master"}, {"CLIENT", "KILL", "ADDR", s.fence}} {
		if err == nil {
			_, err = s.do(ctx, harmless...)
		}
	}
	return err
}
