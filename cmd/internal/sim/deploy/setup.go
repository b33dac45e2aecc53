package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

const (
	// spreadLimit is how long a whole group may take to bring a change to every component.
	spreadLimit = 3 * time.Second
	// deposedLimit is how long a replaced master may still acknowledge what needs no replica.
	deposedLimit = 5 * time.Second
)

// harmlessSettings change no reply to other clients, at any value from 20,000 to 29,999. The part is where they apply.
var harmlessSettings = map[string]conf.Part{
	"slowlog-max-len": conf.Node,
	"lfu-log-factor":  conf.Node,
	"maxclients":      conf.Proxy,
	"parallel-syncs":  conf.Sentinel,
}

// ChangeUser creates a user through a proxy, replaces its password, or deletes it. It makes up to three such changes.
func (g *Group) ChangeUser(r *rand.Rand) (err error) {
	name := fmt.Sprint(g.Spec.Name, "-user-", r.IntN(2))
	for n := r.IntN(3); n >= 0 && err == nil; n-- {
		password := fmt.Sprint("secret-", r.Uint32())
		request := []string{"ACL", "SETUSER", name, "reset", "on", ">" + password, "~*", "+@all"}
		if len(g.users[name]) > 0 && r.IntN(2) == 0 {
			password, request = "", []string{"ACL", "DELUSER", name}
		}
		err = g.users.record(name, password, func() error { return g.send(pick(r, g.Endpoints()...), request...) })
	}
	return err
}

// NoteNewCopy records that a standby has copied its source again. The source has the changes of users that the group made
// before it became the standby, and the copy may apply them again.
func (g *Group) NoteNewCopy(standbySince time.Time) { g.users.repeat(standbySince, time.Now()) }

// ChangeSetting changes a setting of all nodes, all proxies or all sentinels.
func (g *Group) ChangeSetting(r *rand.Rand) error {
	name, value := pick(r, slices.Sorted(maps.Keys(harmlessSettings))...), strconv.Itoa(20000+r.IntN(10000))
	return g.settings.record(name, value, func() error {
		if harmlessSettings[name] == conf.Sentinel {
			return g.send(pick(r, g.Sentinels()...), "SENTINEL", "SET", GroupName, name, value)
		}
		return g.send(pick(r, g.Endpoints()...), "CONFIG", "SET", name, value)
	})
}

// CheckSetup checks that the acknowledged changes of users and settings are in force everywhere in a whole group,
// and each of the others either everywhere or nowhere.
func (g *Group) CheckSetup() error {
	return g.checkSpread(func(ctx context.Context) error {
		return cmp.Or(g.checkUsers(ctx), g.checkFileUsers(ctx), g.checkSettings(ctx))
	})
}

// checkSpread repeats a check until it holds, or a change has had the time to reach every component.
func (g *Group) checkSpread(check func(context.Context) error) error {
	return g.Operate(time.Minute, func(ctx context.Context) error {
		spreading, cancel := context.WithTimeout(ctx, spreadLimit)
		defer cancel()
		return poll.Until(spreading, time.Second, func() error { return check(ctx) })
	})
}

func (g *Group) checkUsers(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(g.users)) {
		err := checkEverywhere(append(addrs(g.servers(), nodePort), g.Endpoints()...), g.users.possible(name, "", g.safeFrom()),
			func(addr string) (string, error) { return validPasswords(ctx, addr, name, g.users[name]) })
		if err != nil {
			return fmt.Errorf("setup: the password that logs %s in: %w", name, err)
		}
	}
	return nil
}

func (g *Group) checkSettings(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(g.settings)) {
		part := harmlessSettings[name]
		where, request, key, safeFrom := g.Endpoints(), []string{"CONFIG", "GET", name}, name, g.safeFrom()
		switch part {
		case conf.Node:
			where = append(where, addrs(g.servers(), nodePort)...)
		case conf.Sentinel:
			where, request, key, safeFrom = g.Sentinels(), []string{"SENTINEL", "MASTER", GroupName}, "monitor."+name, time.Time{}
		}
		err := checkEverywhere(where, g.settings.possible(name, conf.Lookup(part, key).Default, safeFrom), func(addr string) (string, error) {
			v, err := view.Do(ctx, part, addr, request...)
			return v.Pairs()[name].Text, err
		})
		if err != nil {
			return fmt.Errorf("setup: %s: %w", name, err)
		}
	}
	return nil
}

// safeFrom returns the time from which no acknowledged write may have been lost.
func (g *Group) safeFrom() time.Time {
	if losses := g.seen.losses; len(losses) > 0 {
		return losses[len(losses)-1].Add(deposedLimit)
	}
	return time.Time{}
}

// checkEverywhere checks that all addresses have the same one of the possible values.
func checkEverywhere(addrs, possible []string, read func(addr string) (string, error)) error {
	for _, addr := range addrs {
		value, err := read(addr)
		if err != nil {
			return fmt.Errorf("%s: %w", addr, err)
		}
		if !slices.Contains(possible, value) {
			return fmt.Errorf("%s has %q, want one of %q", addr, value, possible)
		}
		possible = []string{value}
	}
	return nil
}

// validPasswords returns those of the passwords that the operator has given a user that log it in at addr.
func validPasswords(ctx context.Context, addr, user string, changes []*change) (string, error) {
	conn, err := client.Dial(ctx, addr, client.Options{})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	var valid []string
	for _, c := range changes {
		if v, err := conn.Do(ctx, "AUTH", user, c.value); err == nil {
			valid = append(valid, c.value)
		} else if !strings.HasPrefix(v.Text, "WRONGPASS") {
			return "", err
		}
	}
	return strings.Join(valid, " and "), nil
}

func isReply(err error) bool {
	_, is := errors.AsType[resp.Error](err)
	return is
}
