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
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/view"
)

// checkCanFollow returns why the server could not be a replica of the group's master.
func checkCanFollow(ctx context.Context, g *Group, s *server, master string) error {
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
			return errors.New("it has tls-replication, and the group does not: run CONFIG SET tls-replication no at the server")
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
		return errors.New("it does not follow this group: holdfast promote makes it follow")
	}
	return cmp.Or(s.checkReadOnly(ctx), checkApplied(s), awaitPoint(ctx, s, own.End))
}

// checkApplied returns an error if the server has skipped commands, which its offset does not show.
func checkApplied(s *server) error {
	if n := s.info.Int("unexpected_error_replies"); n > 0 {
		return fmt.Errorf("the server failed to apply %d replicated commands, which its log names: stop using them, and restart it without its data files, so that it copies this group again", n)
	}
	return nil
}

// attach makes the server follow the group, as a user that may only replicate. That user's password is the server's
// masterauth, and its name ends with the former masteruser. So the server itself keeps what revokeLogin restores.
func attach(ctx context.Context, g *Group, s *server, master string) error {
	former, _, userErr := formerUser(ctx, s)
	password, err := s.setting(ctx, "masterauth")
	if err := cmp.Or(userErr, err); err != nil {
		return err
	}
	user, password := wayBackUser(former), cmp.Or(password, wayBack+rand.Text())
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
	if _, err = g.Do(ctx, "ACL", "DELUSER", wayBackUser(former)); err == nil && attached {
		_, err = s.do(ctx, "CONFIG", "SET", "masteruser", former, "masterauth", password)
	}
	s.save(ctx)
	return err
}

func wayBackUser(former string) string { return strings.TrimSuffix(wayBack+":"+former, ":") }

// formerUser returns the server's own masteruser, and whether attach has replaced it.
func formerUser(ctx context.Context, s *server) (name string, attached bool, err error) {
	name, err = s.setting(ctx, "masteruser")
	name, attached = strings.CutPrefix(name, wayBack)
	return strings.TrimPrefix(name, ":"), attached, err
}
