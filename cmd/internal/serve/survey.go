package serve

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
	"holdfast/election/topology"
)

const (
	pollEvery = 100 * time.Millisecond
	// refusalDelay is how long a machine keeps answering before it gives up, so that its peers notice
	// the difference too.
	refusalDelay = time.Second
	// logEvery limits how often a machine reports a new reason for waiting.
	logEvery = 500 * time.Millisecond
)

// awaitEntrance asks the other machines until admit has decided. Meanwhile it answers their questions.
func (p plan) awaitEntrance(ctx context.Context, m memory, cfg *conf.SentinelConfig, log *slog.Logger) (_ entrance, err error) {
	if p.isAlone() {
		if e, err := p.admitFromMemory(m, p.survey(ctx, m, m.machines)); err == nil && e.through != "" {
			return e, nil
		}
		if p.join, err = p.findFormerGroup(ctx, cfg); err != nil {
			return entrance{}, err
		}
	}
	if len(p.join) == 0 {
		stop, err := p.announcePeers(cfg)
		if err != nil {
			return entrance{}, err
		}
		defer stop()
	}
	var logged string
	var refusal error // it stands even if a peer with the same passwords gives up first
	for loggedAt, waitedAt := time.Now(), time.Now(); pause(ctx); {
		e, err := p.admitFromMemory(m, p.survey(ctx, m, slices.Concat(p.peers, p.join, m.machines)))
		if err == nil && e.through == "" && recall(p.dir).groupID == "" { // the group is new
			_, refusal = cfg.Comments()
		}
		switch err = cmp.Or(refusal, err); {
		case errors.Is(err, errWaiting):
			if waitedAt = time.Now(); err.Error() != logged && time.Since(loggedAt) > logEvery {
				logged, loggedAt = err.Error(), time.Now()
				log.Warn("This machine has no group yet and is " + logged)
				if err := noteWaiting(p.dir, logged); err != nil {
					return entrance{}, err
				}
			}
		case err == nil || time.Since(waitedAt) > refusalDelay:
			return e, err
		}
	}
	return entrance{}, ctx.Err()
}

// pause waits until the next poll is due. It returns false if ctx ends first.
func pause(ctx context.Context) bool { return poll.Sleep(ctx, pollEvery) }

// survey asks the other machines among hosts. The answer of the own group's raft leader is authoritative, so
// it ends the wait for machines that are down.
func (p plan) survey(ctx context.Context, m memory, hosts []string) []answer {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return view.All(slices.Compact(slices.Sorted(slices.Values(without(hosts, p.self)))), func(host string) answer {
		a := p.ask(ctx, host)
		if a.running && len(a.machines) == 1 && isClosed(p.addr(host, nodePort)) { // it may be an unconfirmed copy, whose log must not gain members
			a = answer{host: host, err: errors.New("its node does not run: see holdfast status there")}
		}
		if a.leads && m.owns(a, p.self) {
			cancel()
		}
		return a
	})
}

func (p plan) ask(ctx context.Context, host string) answer {
	addr := p.addr(host, sentinelPort)
	s := view.AskSentinel(ctx, addr)
	if err := (peer{host, s.Err}).mismatch(p.tls); err != nil {
		return answer{host: host, err: err}
	}
	a := answerOf(host, s)
	if a.running && slices.Contains(a.groups, p.group) {
		t, err := view.AskTopology(ctx, []string{addr}, p.group)
		if err != nil {
			return answer{host: host, err: err}
		}
		a.groupID, a.node = t.GroupID, p.otherNode(host, t)
	}
	return a
}

// otherNode returns a machine with a node, preferably one that is up, if host has none, like a witness. Otherwise it
// returns "".
func (p plan) otherNode(host string, t *topology.Topology) (other string) {
	for _, n := range append(slices.Clone(t.Replicas), t.Master) {
		switch at := hostOf(n.Addr); {
		case at == host:
			return ""
		case at != p.self && (n.Up || other == ""):
			other = at
		}
	}
	return other
}

// askSentinel returns a sentinel's reply to one command, or the zero value.
func askSentinel(ctx context.Context, addr string, args ...string) (v resp.Value) {
	ctx, cancel := context.WithTimeout(ctx, view.Patience)
	defer cancel()
	if conn, err := view.DialSentinel(ctx, addr); err == nil {
		defer conn.Close()
		v, _ = conn.Do(ctx, args...)
	}
	return v
}

func answerOf(host string, s view.Sentinel) answer {
	reply, _ := errors.AsType[resp.Error](s.Err)
	var group, peers, self string
	if n, _ := fmt.Sscanf(string(reply), protocol.PhraseBootstrap+protocol.PhraseBootstrapAs, &group, &peers, &self); n >= 2 {
		return answer{host: host, self: self, machines: strings.Split(peers, ","), groups: []string{group}}
	}
	if op, ok := errors.AsType[*net.OpError](s.Err); ok {
		return answer{host: host, err: op.Err} // omit the local port, which would make each error a new one
	}
	if len(s.Members) == 0 {
		return answer{host: host, err: cmp.Or(s.Err, errors.New("its sentinel reports no raft members"))}
	}
	a := answer{host: host, groups: s.Groups, running: true, elected: s.Term > 1, leads: s.Leader == s.ID}
	a.led = s.Leader != ""
	for _, m := range s.Members {
		a.machines = append(a.machines, hostOf(m.Addr))
	}
	return a
}

// announcers is how many connections announcePeers serves at a time.
const announcers = 16

// announcePeers answers every connection to the sentinel's port with protocol.PhraseBootstrap, until stop is called.
// The bootstrap thus needs no further port, and any Redis client shows what the machine waits for.
func (p plan) announcePeers(cfg *conf.SentinelConfig) (stop func(), err error) {
	var secure *tls.Config
	if cfg.TLS.GroupCA != "" {
		secure, err = netio.ClientTLS(&cfg.TLS) // the group's configuration serves both ends
	} else if cfg.Port == 0 {
		secure, err = netio.ServerTLS(&cfg.TLS)
	}
	if err != nil {
		return nil, err
	}
	ln, err := net.Listen("tcp", net.JoinHostPort(hostOf(cfg.Raft.Listen), strconv.Itoa(cmp.Or(cfg.Port, cfg.TLS.Port))))
	if err != nil {
		return nil, err
	}
	var workers sync.WaitGroup
	for range announcers {
		workers.Go(func() {
			replyToAll(ln, secure, fmt.Sprintf("-"+protocol.PhraseBootstrap+protocol.PhraseBootstrapAs+"\r\n", p.group, list(p.peers), p.self))
		})
	}
	return func() {
		ln.Close()
		workers.Wait()
	}, nil
}

func replyToAll(ln net.Listener, secure *tls.Config, reply string) {
	for {
		conn, err := ln.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // out of descriptors
			time.Sleep(pollEvery)
			continue
		}
		if secure != nil {
			conn = netio.AcceptTLS(conn, secure, slog.New(slog.DiscardHandler))
		}
		conn.SetDeadline(time.Now().Add(time.Second))
		io.WriteString(conn, reply)
		io.Copy(io.Discard, conn) // closing with an unread request would reset the connection and drop the reply
		conn.Close()
	}
}
