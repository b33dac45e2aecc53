package sites

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/peer"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/restore"
	"holdfast/cmd/internal/view"
)

// checkCanFollow returns why the server could not be a replica of the group's master.
func checkCanFollow(ctx context.Context, g *Group, s *server, master string) error {
	if _, err := s.do(ctx, "CONFIG", "SET", "replica-read-only", "yes"); err != nil { // no change, but attach needs the right
		return err
	}
	if peer.CheckApplied(s.info) != nil {
		return errors.New("it has counted errors as a replica, which would hide new ones: run CONFIG RESETSTAT there")
	}
	keyspace, err := g.Do(ctx, "INFO", "keyspace")
	if err != nil {
		return err
	}
	return cmp.Or(checkFormats(s.info, resp.ParseInfo(keyspace.Text)), checkTransport(ctx, g, s, master))
}

// checkFormats returns why a server could not load the snapshot of a keyspace.
func checkFormats(server, keyspace resp.Info) error {
	var major int
	fmt.Sscanf(server["redis_version"], "%d.", &major)
	if major < 7 {
		return errors.New("only Redis 7.0 or later reads the group's snapshots: upgrade the server")
	}
	for db := range keyspace {
		if keyspace.Sub(db).Int("subexpiry") > 0 && !peer.ReadsExpiringFields(server) {
			return fmt.Errorf("hash fields in %s expire, and only Redis 7.4 or later reads those from the group's snapshots: HPERSIST them", db)
		}
	}
	return nil
}

// checkTransport returns an error if the two sides disagree on TLS.
func checkTransport(ctx context.Context, g *Group, s *server, master string) error {
	const name = "tls-replication"
	if usesTLS, _ := s.setting(ctx, name); usesTLS == "yes" {
		v, err := g.Do(ctx, "CONFIG", "GET", name)
		if err == nil && v.Pairs()[name].Text != "yes" {
			return errors.New("it replicates with TLS, for which the group needs your own certificates and tls-replication: for an unencrypted way back, run CONFIG SET tls-replication no at the server")
		}
		return err
	}
	conn, err := client.Dial(ctx, master, client.Options{})
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.Do(ctx, "PING"); err != nil && !view.IsRefusal(err) {
		return errors.New("it replicates without TLS, which the group refuses: set tls-group-optional = true on every machine and reload (with your own certificates, set tls-replication at the server)")
	}
	return nil
}

// checkFollows returns an error unless the server is a faithful replica of the group, close behind, and fit for writes.
func checkFollows(ctx context.Context, g *Group, s *server, own protocol.SiteReport) error {
	if s.obeys(own) && s.info["master_link_status"] != "up" { // as after an interrupted command
		if err := attach(ctx, g, s, own); err != nil {
			return err
		}
	}
	if err := cmp.Or(s.checkFence(ctx), peer.CheckApplied(s.info), awaitPoint(ctx, s, own.End)); err != nil {
		return err
	}
	// After a copy, the server's files lack its data until this rewrite ends.
	for began := time.Now(); s.info.Int("aof_rewrite_in_progress")+s.info.Int("aof_rewrite_scheduled") > 0; poll.Sleep(ctx, pollPause) {
		if err := s.inspect(ctx); err != nil || time.Since(began) > catchUpTime {
			return cmp.Or(err, errors.New("the server is rewriting its append-only file: repeat the command afterwards"))
		}
	}
	_, err := s.do(ctx, "PING") // fails while a failed save stops writes
	return cmp.Or(err, checkServerRoom(s.info))
}

// checkServerRoom returns an error if a server would reach its maxmemory, which it ignores as a replica.
func checkServerRoom(server resp.Info) error {
	used, limit := server.Int("used_memory")-server.Int("mem_not_counted_for_evict"), server.Int("maxmemory")
	if limit > 0 && used > limit-limit/50 { // its clients need buffers
		return fmt.Errorf("the server uses %s, and its maxmemory is %s, so it would evict keys or refuse writes: delete keys here, or run CONFIG SET maxmemory %dmb there",
			restore.Bytes(used), restore.Bytes(limit), (used+used/10)>>20+1)
	}
	return nil
}

// checkReplaceable returns an error if a copy of the group might erase writes that only the server has. A server that
// follows the group with a valid login copies it in any case. A group that has lost its data has lost that login too,
// and so has a server that has restarted with its old configuration.
func checkReplaceable(ctx context.Context, g *Group, s *server, own protocol.SiteReport) error {
	user, userErr := s.setting(ctx, "masteruser")
	users, usersErr := g.Do(ctx, "ACL", "USERS")
	group, err := g.readInfo(ctx)
	if err := cmp.Or(userErr, usersErr, err); err != nil {
		return err
	}
	if err := checkFormats(s.info, group); err != nil { // it would drop its data, and then fail to load the copy
		return fmt.Errorf("%w; or run holdfast promote --no-way-back", err)
	}
	follows := !peer.IsFence(s.master()) && strings.HasPrefix(user, wayBack) && slices.Contains(users.Strings(), user)
	if follows || s.isCoveredBy(group, own.Promotion) {
		return nil
	}
	return fmt.Errorf("the server keeps its data, because it may have writes that this group lacks (keys: %d there, %d here): if this group has the right data, run SHUTDOWN SAVE there, move its data files aside, start it, and repeat the command; otherwise stop the writers, %s",
		s.info.KeyCount(), group.KeyCount(), s.keepAdvice())
}

// checkKeyCount compares the two fenced sides. It finds keys that the server has evicted, or skipped before a restart.
func checkKeyCount(ctx context.Context, g *Group, s *server) error {
	group, err := g.readInfo(ctx)
	if want, got := group.KeyCount(), s.info.KeyCount(); got < want {
		return fmt.Errorf("the server has only %d of %d keys: restart it without its data files, so that it copies this group again", got, want)
	}
	return err
}

// attach makes the server follow the group, as a user that may only replicate. That user's password is the server's
// masterauth, and its name ends with the former masteruser. So the server itself keeps what revokeLogin restores.
func attach(ctx context.Context, g *Group, s *server, own protocol.SiteReport) error {
	former, _, userErr := formerUser(ctx, s)
	password, err := s.setting(ctx, "masterauth")
	if err := cmp.Or(userErr, err); err != nil {
		return err
	}
	user, password := strings.TrimSuffix(wayBack+":"+former, ":"), cmp.Or(password, wayBack+rand.Text())
	if err := checkReplaceable(ctx, g, s, own); err != nil {
		return err
	}
	hash := fmt.Sprintf("#%x", sha256.Sum256([]byte(password)))
	if _, err := g.Do(ctx, "ACL", "SETUSER", user, "reset", "on", hash, "+psync", "+replconf", "+ping"); err != nil {
		return err
	}
	if _, err := s.do(ctx, "CONFIG", "SET", "masteruser", user, "masterauth", password); err != nil {
		return err
	}
	return s.follow(ctx, own.Master)
}

// revokeLogin restores the server's own login. It deletes the user of attach last, because status reports the switch
// as unfinished until then.
func revokeLogin(ctx context.Context, g *Group, s *server) error {
	former, attached, userErr := formerUser(ctx, s)
	password, err := s.setting(ctx, "masterauth")
	if err := cmp.Or(userErr, err); err != nil {
		return err
	}
	if strings.HasPrefix(password, wayBack) {
		password = ""
	}
	if attached {
		if _, err := s.do(ctx, "CONFIG", "SET", "masteruser", former, "masterauth", password); err != nil {
			return err
		}
	}
	s.save(ctx)
	return deleteWayBackUsers(ctx, g)
}

// deleteWayBackUsers also disconnects a server that replicates the group.
func deleteWayBackUsers(ctx context.Context, g *Group) error {
	users, err := g.Do(ctx, "ACL", "USERS")
	for _, user := range users.Strings() {
		if name, _, _ := strings.Cut(user, ":"); name == wayBack && err == nil {
			_, err = g.Do(ctx, "ACL", "DELUSER", user)
		}
	}
	return err
}

// formerUser returns the server's own masteruser, and whether attach has replaced it.
func formerUser(ctx context.Context, s *server) (name string, attached bool, err error) {
	name, err = s.setting(ctx, "masteruser")
	name, attached = strings.CutPrefix(name, wayBack)
	return strings.TrimPrefix(name, ":"), attached, err
}
