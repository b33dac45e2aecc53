package discovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	dial "holdfast/backend/client"
	"holdfast/backend/netio/pace"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/redissentinel"
	"holdfast/proxy/internal/tasks"
)

// Intervals between queries to a Redis Sentinel.
const (
	redisPoll     = time.Second           // while the sentinel's events announce every change
	redisFastPoll = 50 * time.Millisecond // while the proxy has no subscription to the events, or holds requests
)

// eventSilence is how long a subscription may go without an event before it is renewed, in case a
// firewall has dropped the idle connection.
const eventSilence = time.Minute

var (
	errHoldfastOnly = errors.New(`it is not a Holdfast sentinel, and sentinel-kind is "holdfast"`)
	errRedisOnly    = errors.New(`it is a Holdfast sentinel, and sentinel-kind is "redis"`)
)

// RedisSentinel returns the part of s that follows Redis Sentinel.
func (s *Source) RedisSentinel() *redissentinel.Follower { return s.group.redis }

// inheritRedis continues to follow the Redis Sentinels of the previous process, unless the configuration
// now names others. It reports whether it does.
func (s *Source) inheritRedis(state State) bool {
	isConfigured := func(addr string) bool { return slices.Contains(s.cfg.Sentinels, addr) }
	if state.Redis == nil || state.Name != s.cfg.Group || s.cfg.SentinelKind == "holdfast" || !slices.ContainsFunc(state.Sentinels, isConfigured) {
		return false
	}
	s.group.redis.Inherit(*state.Redis, time.Now())
	return true
}

// redisWatcher follows one Redis Sentinel. Events only prompt it to query the sentinel, so a lost event
// causes a delay but never a wrong topology.
type redisWatcher struct {
	source *Source
	addr   string
	conn   *dial.Conn
	prompt chan struct{}
}

// followRedis takes reports from the Redis Sentinel at the other end of conn until an error occurs.
func (s *Source) followRedis(ctx context.Context, addr string, conn *dial.Conn) error {
	if s.cfg.SentinelKind == "holdfast" {
		return errHoldfastOnly
	}
	w := &redisWatcher{source: s, addr: addr, conn: conn, prompt: make(chan struct{}, 1)}
	defer s.weighRedis()
	defer func() { s.group.redis.Lose(addr, time.Now()) }()
	if err := w.poll(ctx); err != nil {
		return err
	}
	var listener sync.WaitGroup
	defer listener.Wait()
	listening, cancel := context.WithCancel(ctx)
	defer cancel()
	listener.Go(func() { w.listen(listening) })
	for {
		select {
		case <-w.prompt:
		case <-time.After(pace.Until(w.interval())):
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := w.poll(ctx); err != nil {
			return err
		}
	}
}

func (w *redisWatcher) interval() time.Duration {
	if t := w.source.watch.Current(); t != nil && !t.Serves() {
		return redisFastPoll
	}
	return redisPoll
}

// poll passes the sentinel's current report on. A sentinel of another group stays connected, because it
// may yet become part of a majority.
func (w *redisWatcher) poll(ctx context.Context) error {
	s, asked := w.source, time.Now()
	r, err := w.query(ctx)
	if err != nil {
		return err
	}
	r.Peers = s.addresses.Each(r.Peers)
	served, err := s.group.redis.Hear(w.addr, r, asked)
	if s.weighRedis(); s.disowned.lasted() > sentinelSilence && !s.masterAnswers(ctx) && ctx.Err() == nil {
		s.group.redis.GiveUpMaster(time.Now())
	}
	switch {
	case errors.Is(err, redissentinel.ErrRetired):
		return err
	case err != nil:
		if s.SetError(w.addr, err.Error()) {
			s.log.Warn("ignoring a sentinel of another group: check its address", "sentinel", w.addr, "err", err)
		}
	case s.SetError(w.addr, ""):
		s.log.Info("connected to Redis Sentinel", "sentinel", w.addr)
	}
	if served {
		s.learnSentinels(ctx, w.addr, append(slices.Clone(r.Peers), w.addr))
	}
	return nil
}

// masterAnswers reports whether a server answers at the master's address, and does not call itself a replica.
func (s *Source) masterAnswers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, sentinelSilence)
	defer cancel()
	c, err := s.dialNode(ctx, s.watch.Current().Master.Addr)
	if err != nil {
		_, refused := errors.AsType[resp.Error](err)
		return refused
	}
	defer c.Close()
	v, _ := c.Do(ctx, "HELLO", "2")
	return c.Broken() == nil && v.Pairs()["role"].Text != "replica"
}

func (w *redisWatcher) query(ctx context.Context) (*redissentinel.Report, error) {
	group := w.source.cfg.Group
	for _, query := range redissentinel.Queries {
		w.conn.Send("SENTINEL", query, group)
	}
	var replies [len(redissentinel.Queries)]resp.Value
	for i := range replies {
		v, err := w.conn.Receive(ctx)
		switch {
		case strings.HasPrefix(v.Text, "ERR No such master"):
			return nil, fmt.Errorf("it does not monitor group %q: set group in the proxy's configuration to a name that SENTINEL MASTERS lists", group)
		case isUnknownCommand(v):
			return nil, errors.New("it is not a sentinel: correct sentinels in the proxy's configuration, or use master for a single server")
		case strings.HasPrefix(v.Text, "NOAUTH"), strings.HasPrefix(v.Text, "NOPERM"):
			return nil, fmt.Errorf("check sentinel-user and sentinel-pass: %w", err)
		case err != nil:
			return nil, err
		}
		replies[i] = v
	}
	return redissentinel.ParseReport(replies)
}

func isUnknownCommand(v resp.Value) bool {
	return v.Err() != nil && strings.HasPrefix(v.Text, "ERR unknown command")
}

// listen prompts a query at each event of the group. If the sentinel's ACL forbids the subscription, it
// prompts queries at short intervals instead.
func (w *redisWatcher) listen(ctx context.Context) {
	for refused := false; ; {
		if !refused {
			_, refused = errors.AsType[resp.Error](w.subscribe(ctx))
		}
		tasks.TrySend(w.prompt, struct{}{})
		select {
		case <-time.After(redisFastPoll):
		case <-ctx.Done():
			return
		}
	}
}

func (w *redisWatcher) subscribe(ctx context.Context) error {
	conn, err := w.source.dialSentinel(ctx, w.addr, dial.Options{Timeout: eventSilence})
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.Send("PSUBSCRIBE", "*")
	for {
		v, err := conn.Receive(ctx)
		if err != nil {
			return err
		}
		// The confirmation of the subscription counts too, because events before it were missed.
		if isEvent := len(v.Elems) == 4; !isEvent || strings.Contains(v.Elems[3].Text, w.source.cfg.Group) {
			tasks.TrySend(w.prompt, struct{}{})
		}
	}
}
