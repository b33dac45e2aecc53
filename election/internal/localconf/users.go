package localconf

import (
	"cmp"
	"log/slog"
	"slices"

	"holdfast/backend/acl"
	"holdfast/backend/acl/userconf"
	"holdfast/backend/command"
	"holdfast/conf"
)

// Users returns the user definitions in a configuration. If requirepass is set, it drops a rule that opens
// the default user to everyone. redis-sentinel writes such a rule and earlier releases ignored it, so
// applying it would disable authentication after an upgrade.
func Users(cfg *conf.SentinelConfig) userconf.Source {
	lines := cfg.Users
	if cfg.RequirePass != "" {
		lines = slices.DeleteFunc(slices.Clone(lines), opensToAll)
	}
	return userconf.Source{Group: cfg.GroupPassword, PeerUser: cfg.SentinelUser, RequirePass: cfg.RequirePass, Lines: lines, File: cfg.ACLFile, Dir: cfg.Dir,
		AllChannels: cfg.ACLPubSub == "allchannels", NameBy: command.NamedAtSentinel}
}

func opensToAll(line string) bool {
	words, _ := conf.SplitArgs(line)
	return len(words) > 3 && slices.Equal(words[:3], []string{"default", "on", "nopass"}) && slices.Contains(words, "+@all")
}

// SaveUsers writes the users into the configuration file, for SENTINEL FLUSHCONFIG. With an ACL file, ACL SAVE does that.
func (f *File) SaveUsers(users *acl.Users, log *slog.Logger) error {
	if !f.Exists() {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.settings.CheckUnedited(); err != nil {
		return err
	}
	Users(f.settings.Config()).WarnOfUnsaved(users, log)
	changed, err := f.movePassword(users)
	if err != nil {
		return err
	}
	next, err := f.settings.AfterRewrite()
	if err == nil {
		err = userconf.Keep(f.settings, users, next, Users)
	}
	for _, name := range append(changed, "user") {
		if err == nil {
			err = f.settings.RewriteOnly(name)
		}
	}
	return err
}

// movePassword moves the password in the configuration from requirepass to sentinel-pass once the
// default user needs no password. Left in requirepass, the password would be required of clients again
// at the next start (see Users). It cannot simply be dropped, because this sentinel may still need it
// to log in to the others.
func (f *File) movePassword(users *acl.Users) (changed []string, err error) {
	cfg := f.settings.Config()
	if cfg.RequirePass == "" || cfg.ACLFile != "" || !users.Default().NoPass() {
		return nil, nil
	}
	pairs := []conf.Pair{{Name: "requirepass"}}
	if cfg.SentinelPass == "" {
		pairs = append(pairs, conf.Pair{Name: "sentinel-user"}, conf.Pair{Name: "sentinel-pass", Value: cfg.RequirePass})
	}
	for _, p := range pairs {
		changed = append(changed, p.Name)
	}
	return changed, f.settings.Put(pairs...)
}

// neededByPeers lists the commands that sentinels must be allowed to send each other.
var neededByPeers = []*command.Command{command.NamedAtSentinel("ping"), command.NamedAtSentinel("holdfast|report"), command.NamedAtSentinel("holdfast|lead")}

// PeerLogin returns the credentials with which this sentinel logs in to other sentinels. If
// sentinel-pass is not set, it uses its own requirepass.
func PeerLogin(cfg *conf.SentinelConfig) (user, password string) {
	if cfg.SentinelPass == "" {
		return cfg.ComponentLogin("", cfg.RequirePass)
	}
	return cfg.ComponentLogin(cfg.SentinelUser, cfg.SentinelPass)
}

// WarnOfLockout logs a warning if this sentinel's ACL would reject the credentials that it sends to
// other sentinels. All sentinels are expected to have the same users and credentials, so they would
// reject each other.
func WarnOfLockout(cfg *conf.SentinelConfig, users *acl.Users, log *slog.Logger) {
	var login acl.Login
	if user, password := PeerLogin(cfg); password != "" {
		login = acl.LoginOf(cmp.Or(user, acl.DefaultName), password)
	}
	if !users.Admits(login, neededByPeers...) {
		log.Warn("This sentinel's ACL rejects the credentials that it uses for other sentinels, so they may be locked out. Set sentinel-user and sentinel-pass to a user with +@holdfast +ping")
	}
}
