package operations

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/poll"
	"holdfast/conf"
)

// quorumCheck shows that the sentinels of a site commit together. It logs in with whichever of the passwords works, with
// or without TLS. A nil quorumCheck checks nothing.
type quorumCheck struct {
	site      *site
	passwords []string
	commits   int
}

func newQuorumCheck(s *site, passwords ...string) *quorumCheck {
	return &quorumCheck{site: s, passwords: passwords}
}

// commit changes a setting, and returns an error unless the sentinels of all machines but those named apply it.
func (q *quorumCheck) commit(stopped ...string) error {
	if q == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(q.site.t.Context(), harness.Patience*20*time.Second)
	defer cancel()
	q.commits++
	value := strconv.Itoa(1 + q.commits)
	for {
		var errs error
		for m := 1; m <= 3; m++ {
			if !slices.Contains(stopped, strconv.Itoa(m)) {
				errs = errors.Join(errs, q.apply(ctx, m, value))
			}
		}
		if errs == nil || !poll.Sleep(ctx, 50*time.Millisecond) {
			return errs
		}
	}
}

// apply returns nil if the sentinel of a machine has applied the value, and otherwise proposes it there.
func (q *quorumCheck) apply(ctx context.Context, machine int, value string) error {
	v, err := q.do(ctx, machine, "SENTINEL", "MASTER", "mymaster")
	if err == nil && v.Pairs()["parallel-syncs"].Text == value {
		return nil
	}
	_, err = q.do(ctx, machine, "SENTINEL", "SET", "mymaster", "parallel-syncs", value)
	return fmt.Errorf("the sentinel of machine %d does not commit with the others (%v)", machine, err)
}

func (q *quorumCheck) do(ctx context.Context, machine int, args ...string) (v resp.Value, err error) {
	ctx, cancel := context.WithTimeout(ctx, harness.Patience*5*time.Second)
	defer cancel()
	for _, o := range q.logins(machine) {
		var conn *client.Conn
		if conn, err = client.Dial(ctx, q.site.sentinel(machine), o); err == nil {
			defer conn.Close()
			return conn.Do(ctx, args...)
		}
	}
	return v, err
}

// logins returns the ways to log in that the files of a machine allow.
func (q *quorumCheck) logins(machine int) (all []client.Options) {
	own := q.site.root(machine) + "/etc/holdfast/tls/cert.pem"
	for _, password := range q.passwords {
		all = append(all, client.Options{Password: password})
		for _, files := range []conf.TLS{{CertFile: own, KeyFile: own, CACertFile: own}, {GroupCA: q.site.dir + "/group-ca.pem"}} {
			if secure, err := netio.ClientTLS(&files); err == nil {
				all = append(all, client.Options{Password: password, TLS: secure})
			}
		}
	}
	return all
}
