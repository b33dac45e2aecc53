package pair

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"holdfast/backend"
	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/retention"
	"holdfast/cmd/internal/sites"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// Patience is the time after which the operator usually interrupts a command.
const Patience = 20 * time.Second

const writeLimit = time.Second

// site is one of the two groups.
type site struct {
	*deploy.Group
	retained *retention.Record
}

// master returns the node that the sentinels have chosen, if it serves.
func (s site) master() *backend.Node {
	if m := s.Master(); m != nil && serves(m) {
		return m.Backend()
	}
	return nil
}

// state returns that of the master, or zero.
func (s site) state() (state protocol.Site) {
	if n := s.master(); n != nil {
		state = n.Site
	}
	return state
}

// serves reports whether a machine's node acts as a master, even if it has been replaced.
func serves(m *deploy.Machine) bool { return m.Backend() != nil && m.Backend().Role.Serving }

func (s site) String() string {
	if n := s.master(); n != nil {
		return fmt.Sprintf("%s (%s in turn %d)", s.Spec.Name, n.Site.State, n.Site.Turn)
	}
	return s.Spec.Name + " (without a master)"
}

// follow runs `holdfast follow`.
func (s site) follow(source site, replace bool, patience time.Duration) error {
	var hosts []string
	for _, m := range source.Machines() {
		if m.Node != nil {
			hosts = append(hosts, m.Addr.String())
		}
	}
	return s.run(patience, func(ctx context.Context, p *sites.Pair) error {
		return sites.Follow(ctx, p, sites.FollowOptions{Source: strings.Join(hosts, ","), Replace: replace, Force: replace})
	})
}

// promote runs `holdfast promote`.
func (s site) promote(patience time.Duration) error {
	return s.run(patience, func(ctx context.Context, p *sites.Pair) error { return sites.Promote(ctx, p, sites.PromoteOptions{}) })
}

func (s site) run(patience time.Duration, command func(context.Context, *sites.Pair) error) error {
	return s.Operate(patience, func(ctx context.Context) error {
		config, err := s.sourceSettings()
		if err != nil {
			return err
		}
		own, err := sites.OpenGroup(ctx, deploy.GroupName, s.Sentinels())
		if err != nil {
			return fmt.Errorf("%w; nothing was changed", err)
		}
		defer own.Close()
		survey := func() view.Group { return view.AskGroup(ctx, deploy.GroupName, nil, s.Sentinels()) }
		return command(ctx, &sites.Pair{Own: own, Node: &config, Out: io.Discard, Survey: survey})
	})
}

// sourceSettings gives the operator's machine the login that the commands would find on one of the site's.
func (s site) sourceSettings() (conf.NodeConfig, error) {
	config := conf.Default[conf.NodeConfig]()
	if s.Spec.Password == "" {
		return config, nil
	}
	config.SourcePasswordFile = "/source-password"
	return config, os.WriteFile(config.SourcePasswordFile, []byte(s.Spec.Password), 0o600)
}

// write returns nil if a node or proxy of the site acknowledges a write.
func (s site) write(addr string) error {
	return s.Operate(writeLimit, func(ctx context.Context) error {
		conn, err := client.Dial(ctx, addr, client.Options{Password: s.Spec.Password})
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = conn.Do(ctx, "INCR", "pair:writes")
		return err
	})
}

func isReadOnly(err error) bool { return err != nil && strings.HasPrefix(err.Error(), "READONLY") }

// isRefusal reports whether a command has failed before its first change.
func isRefusal(err error) bool { return strings.HasSuffix(err.Error(), "nothing was changed") }
