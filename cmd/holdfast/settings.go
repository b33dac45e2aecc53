package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"holdfast/backend/acl/userconf"
	"holdfast/backend/check"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// prepare completes the settings before startup. If Redis wrote the configuration file, prepare adds
// Redis's default values. It also creates the data directory and sets the working directory. It
// returns the settings, possibly reloaded, and warnings to log.
func prepare[C conf.Config](settings *conf.Settings[C], file string, flags []string) (_ *conf.Settings[C], notes []string, err error) {
	if err := conf.PasswordMarkOf(settings.Config()).Check(); err != nil {
		return nil, nil, err
	}
	if added, err := settings.TakeRedisDefaults(); err == nil && len(added) > 0 {
		notes = append(notes, fmt.Sprintf("%s relies on Redis defaults that differ from Holdfast's. Added to the file: %s", file, strings.Join(added, "; ")))
		if settings, err = conf.Load[C](file, flags); err != nil {
			return nil, nil, err
		}
	}
	for _, w := range settings.Warnings() {
		notes = append(notes, w.String())
	}
	notes = append(notes, settings.OtherDefaults()...)
	notes = append(notes, settings.ExposedSecrets()...)
	if cfg := common(settings); cfg.PasswordOptional && len(cfg.Passwords) > 0 {
		notes = append(notes, "password-optional is set, so the password is not enforced: remove the directive once all components and clients have the password")
	}
	if _, isProxy := any(settings).(*conf.Settings[conf.ProxyConfig]); isProxy { // a proxy has no data directory
		return settings, notes, nil
	}
	dir, err := conf.PrepareDir(common(settings).Dir)
	if _, isSentinel := any(settings).(*conf.Settings[conf.SentinelConfig]); isSentinel && conf.Unwritable(err) && exists(common(settings).Dir) {
		dir, err = filepath.Abs(common(settings).Dir) // a sentinel that has a raft log starts on a read-only disk
	}
	if err != nil {
		return nil, nil, err
	}
	if err := settings.Put(conf.Pair{Name: "dir", Value: dir}); err != nil {
		return nil, nil, err
	}
	if settings.InRedisSyntax() {
		err = enterDir(settings, dir)
	}
	return settings, notes, err
}

// checkSettings returns the errors in the configuration that args name. It starts and writes nothing.
func checkSettings[C conf.Config](args []string) error {
	settings, err := conf.Load[C](conf.SplitFlags(args))
	if err != nil {
		return err
	}
	for _, w := range settings.Warnings() {
		warn(w.String())
	}
	if node, ok := any(settings.Config()).(*conf.NodeConfig); ok {
		_, err = userconf.Source{Lines: node.Users}.Users(nil)
		err = errors.Join(err, check.BackupSettings(&conf.NodeConfig{BackupRecipients: node.BackupRecipients})) // the store's files need not exist yet
	}
	if proxy, ok := any(settings.Config()).(*conf.ProxyConfig); ok && proxy.Join != "" {
		_, err = protocol.ParseJoinToken(proxy.Join)
	}
	return errors.Join(err, conf.PasswordMarkOf(settings.Config()).Check())
}

// markPassword records whether the running component requires the group's password. A failure must not stop a component
// whose disk is full.
func markPassword[C conf.Config](settings *conf.Settings[C], log *slog.Logger) {
	if err := conf.PasswordMarkOf(settings.Config()).Update(); err != nil {
		log.Warn("Cannot record whether the password is required: repair the disk, and reload", "error", err)
	}
}

// filesToRead are the directives that name files which must exist at startup.
var filesToRead = []string{"tls-cert-file", "tls-key-file", "tls-client-cert-file", "tls-client-key-file", "tls-ca-cert-file", "tls-ca-cert-dir", "tls-group-ca", "backup-credentials", "source-password-file", "source-ca"}

// enterDir makes dir the working directory, because paths in a redis.conf are relative to dir. If a file
// exists only relative to the original working directory, enterDir first makes its path absolute.
func enterDir[C conf.Config](settings *conf.Settings[C], dir string) error {
	for _, directive := range filesToRead {
		name, _ := settings.Value(directive)
		if name == "" || name == "instance" && directive == "backup-credentials" || filepath.IsAbs(name) || exists(filepath.Join(dir, name)) || !exists(name) {
			continue
		}
		name, err := filepath.Abs(name)
		if err != nil {
			return err
		}
		if err := settings.Put(conf.Pair{Name: directive, Value: name}); err != nil {
			return err
		}
	}
	return os.Chdir(dir)
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}
