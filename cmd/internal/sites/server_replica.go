package sites

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"holdfast/backend/client"
	"holdfast/backend/peer"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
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

// checkFormats returns why a server could not load the snapshot of a keyspace. Valkey calls itself Redis 7.2.
func checkFormats(server, keyspace resp.Info) error {
	var major, minor int
	fmt.Sscanf(server["redis_version"], "%d.%d", &major, &minor)
	if major < 7 {
		return errors.New("only Redis 7.0 or later reads the group's snapshots: upgrade the server")
	}
	for db := range keyspace {
		if keyspace.Sub(db).Int("subexpiry") > 0 && major == 7 && minor < 4 {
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

// checkFollows returns an error unless the server is a faithful replica of the group, and close behind.
func checkFollows(ctx context.Context, s *server, own protocol.SiteReport) error {
	if s.isFenced() { // by an interrupted command
		return errors.New("it does not follow this group, and may have writes of its own: holdfast promote makes it follow, and replaces its data")
	}
	return cmp.Or(s.checkFence(ctx), peer.CheckApplied(s.info), awaitPoint(ctx, s, own.End))
}

// checkKeyCount compares the two fenced sides. It finds keys that the server has evicted, or skipped before a restart.
func checkKeyCount(ctx context.Context, g *Group, s *server) error {
	keyspace, err := g.Do(ctx, "INFO", "keyspace")
	if want, got := resp.ParseInfo(keyspace.Text).KeyCount(), s.info.KeyCount(); got < want {
		return fmt.Errorf("the server has only %d of %d keys: restart it without its data files, so that it copies this group again", got, want)
	}
	return err
}

// attach makes the server follow the group, as a user that may only replicate. That user's password is the server's
// masterauth, and its name ends with the former masteruser. So the server itself keeps what revokeLogin restores.
func attach(ctx context.Context, g *Group, s *server, master string) error {
	former, _, userErr := formerUser(ctx, s)
	password, err := s.setting(ctx, "masterauth")
	if err := cmp.Or(userErr, err); err != nil {
		return err
	}
	user, password := strings.TrimSuffix(wayBack+":"+former, ":"), cmp.Or(password, wayBack+rand.Text())
	hash := fmt.Sprintf("#%x", sha256.Sum256([]byte(password)))
	if _, err := g.Do(ctx, "ACL", "SETUSER", user, "reset", "on", hash, "+psync", "+replconf", "+ping"); err != nil {
		return err
	}
	if _, err := s.do(ctx, "CONFIG", "SET", "masteruser", user, "masterauth", password); err != nil {
		return err
	}
	return s.follow(ctx, master)
}

// revokeLogin deletes the user of attach, if any, and restores the server's own login.
func revokeLogin(ctx context.Context, g *Group, s *server) error {
	former, attached, userErr := formerUser(ctx, s)
	password, err := s.setting(ctx, "masterauth")
	if err := cmp.Or(userErr, err); err != nil {
		return err
	}
	if strings.HasPrefix(password, wayBack) {
		password = ""
	}
	if err = deleteWayBackUsers(ctx, g); err == nil && attached {
		_, err = s.do(ctx, "CONFIG", "SET", "masteruser", former, "masterauth", password)
	}
	s.save(ctx)
	return err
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
