package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/conf"
)

// server is what the target said about itself when the restore began.
type server struct {
	info     resp.Info
	settings map[string]string // empty if the user may not run CONFIG GET
	backEnd  string            // what a proxy serves; empty if the server is not known to be a proxy
	ahead    time.Duration     // how far its clock is ahead of this machine's
}

// inspect asks the server about itself, and returns an error unless it is a master.
func inspect(ctx context.Context, l *link) (s server, err error) {
	if s.info, err = l.info(ctx); err != nil {
		return s, err
	}
	if usec := s.info.Int("server_time_usec"); usec > 0 {
		s.ahead = time.Until(time.UnixMicro(usec))
	}
	switch addr := l.server.Addr; {
	case s.info["redis_mode"] == "sentinel" || s.info["server_mode"] == "sentinel":
		return s, fmt.Errorf("%s is a sentinel: connect to the endpoint (default port 6380)", addr)
	case s.info["role"] == "slave":
		return s, fmt.Errorf("%s is a replica: connect to the endpoint (default port 6380) or the master", addr)
	}
	b := batch{db: anyDB}
	b.add("INFO", "proxy")
	b.add("CONFIG", "GET", "*")
	replies, err := l.exchange(ctx, &b)
	if err != nil {
		return s, err
	}
	s.backEnd, s.settings = resp.ParseInfo(replies[0].Text)["backend"], map[string]string{}
	for name, value := range replies[1].Pairs() {
		s.settings[name] = value.Text
	}
	return s, nil
}

// now returns the server's time in Unix ms. Its clock decides which keys have expired.
func (s *server) now() int64 { return time.Now().Add(s.ahead).UnixMilli() }

func (s *server) isHoldfast() bool { return s.info["holdfast_version"] != "" }

func (s *server) isClusterNode() bool { return s.info["cluster_enabled"] == "1" }

// isSharded reports whether a request must not name several keys. A proxy can split such a request, but it
// may be configured not to.
func (s *server) isSharded() bool { return s.backEnd == "cluster" || s.isClusterNode() }

// atLeast reports whether a version field of INFO is at least major.minor.
func (s *server) atLeast(field string, major, minor int) bool {
	var have [2]int
	_, _ = fmt.Sscanf(s.info[field], "%d.%d", &have[0], &have[1]) // a missing field counts as 0.0
	return slices.Compare(have[:], []int{major, minor}) >= 0
}

// checkWritable returns an error if a node says that it would refuse writes, or could not confirm them.
func (j *job) checkWritable(ctx context.Context) error {
	info, err := j.link.info(ctx, "replication")
	if why := obstacleToWrites(info); why != "" {
		return fmt.Errorf("%s accepts no writes: %s", j.Server.Addr, why)
	}
	return err
}

func obstacleToWrites(info resp.Info) string {
	if why := info["holdfast_refuses_writes"]; why != "" && !strings.HasPrefix(why, "OOM") { // the deletion may end OOM
		return why
	}
	const maxLag = 5 // seconds; a replica reports every second
	var confirming int64
	for i := range info.Int("connected_slaves") {
		if replica := info.Sub(fmt.Sprint("slave", i)); replica["state"] == "online" && replica.Int("lag") <= maxLag {
			confirming++
		}
	}
	if needed := info.Int("holdfast_write_acks"); confirming < needed {
		return fmt.Sprintf("each needs the confirmation of %s, and the master has %d. See holdfast status", Count(needed, "replica"), confirming)
	}
	return ""
}

// checkDatabases returns an error unless the user can select each database that the restore will change.
func (j *job) checkDatabases(ctx context.Context) error {
	needed := j.contents.perDB.databases()
	if j.OneDB {
		needed = []int{j.DB}
	} else if j.deletes() {
		needed = append(needed, j.existing.databases()...)
	}
	for _, db := range needed {
		if _, err := j.link.ask(ctx, db, "INFO", "server"); err != nil {
			return fmt.Errorf("cannot load %s: %w", j.source.name, err)
		}
	}
	return nil
}

// checkValues returns an error if the server would not accept the format of a value.
func (j *job) checkValues(ctx context.Context) error {
	if key := j.contents.expiringFields; key != nil && j.server.isHoldfast() && j.server.info.Int("holdfast_feature_level_usable") == 0 {
		return fmt.Errorf("the hash %.100q in %s has fields with a time to live, which %s cannot store yet: upgrade all nodes and sentinels first",
			key, j.source.name, j.Server.Addr)
	}
	for _, s := range j.contents.samples {
		if refusal, err := j.tryValue(ctx, s); err != nil {
			return err
		} else if refusal != "" {
			return fmt.Errorf("%s (version %s) cannot load the key %.100q of %s: %s. Restore into a newer server",
				j.Server.Addr, j.server.info["redis_version"], s.key, j.source.name, refusal)
		}
	}
	return nil
}

// tryValue has the server decode a value, which it then drops because it has expired. If the value is too
// large for that, or the server does not look at it, the server's version decides.
func (j *job) tryValue(ctx context.Context, s sample) (refusal string, err error) {
	if s.payload != "" {
		v, err := j.link.ask(ctx, anyDB, "RESTORE", s.key+unusedName(), "1", s.payload, "ABSTTL")
		if isError(v, "ERR") {
			return v.Text, nil
		} else if !isError(v, "OOM", "NOPERM", "MOVED", "ASK") {
			return "", err
		}
	}
	if !j.server.isHoldfast() && !j.server.knowsFormatOf(s) {
		return "that version does not know the format of its value", nil
	}
	return "", nil
}

// knowsFormatOf reports whether the version of a Redis or Valkey is recent enough for a value.
func (s *server) knowsFormatOf(value sample) bool {
	if value.expiringFields {
		return s.atLeast("redis_version", 7, 4)
	}
	return s.atLeast("redis_version", 7, 0)
}

// checkSizes returns an error if a request would exceed a limit of the server.
func (j *job) checkSizes() error {
	for _, usual := range []conf.Pair{{Name: "proto-max-bulk-len", Value: "536870912"}, {Name: "client-query-buffer-limit", Value: "1073741824"}} {
		name := usual.Name
		limit := number(cmp.Or(valueOf(j.setup.settings.early, name), j.server.settings[name], usual.Value))
		if largest := j.contents.largest; largest.size > limit {
			return fmt.Errorf("the key %.100q of %s needs a request of %d bytes, and %s of %s is %d: raise it with CONFIG SET",
				largest.key, j.source.name, largest.size, name, j.Server.Addr, limit)
		}
	}
	return nil
}

// valueOf returns the value of a setting among pairs, or "".
func valueOf(pairs []conf.Pair, name string) string {
	if i := slices.IndexFunc(pairs, func(p conf.Pair) bool { return strings.EqualFold(p.Name, name) }); i >= 0 {
		return pairs[i].Value
	}
	return ""
}

// number returns the integer in text, or 0.
func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}
