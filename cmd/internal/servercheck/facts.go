package servercheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/client"
	"holdfast/backend/resp"
)

// Facts is what a server says about itself. It contains passwords, so it must not be printed.
type Facts struct {
	Info     resp.Info         // all sections of INFO
	Modules  []string          // the names of the loaded modules
	Indexes  []string          // the names of the search indexes, which are not keys
	Settings map[string]string // the reply to CONFIG GET *
	Users    []string          // the lines of ACL LIST
	Types    map[string]Keys   // the scanned keys, by the reply to TYPE
	Gaps     []string          // what could not be read, and why
}

// Read collects the facts about the server at conn. It scans at most maxKeys keys, or all if maxKeys
// is 0. It fails if the connection breaks or the server is not one that holds data.
func Read(ctx context.Context, conn *client.Conn, maxKeys uint64) (*Facts, error) {
	reply, err := conn.Do(ctx, "INFO", "all")
	if err != nil {
		return nil, fmt.Errorf("INFO: %w", err)
	}
	f := &Facts{Info: resp.ParseInfo(reply.Text), Settings: map[string]string{}, Types: map[string]Keys{}}
	switch {
	case f.Info["redis_version"] == "":
		return nil, errors.New("its INFO has no redis_version, so it is neither Redis nor Valkey")
	case f.inMode("sentinel"):
		return nil, errors.New("it is a sentinel: give the address of the master")
	case f.Info["loading"] == "1":
		return nil, errors.New("it is loading its data: try again later")
	}
	f.Modules = modulesIn(reply.Text)
	if !strings.Contains(strings.ToLower(reply.Text), "# commandstats") {
		f.Gaps = append(f.Gaps, "commands: INFO has no command statistics")
	}
	ask := func(subject string, args ...string) resp.Value {
		v, err := conn.Do(ctx, args...)
		if err != nil {
			f.Gaps = append(f.Gaps, fmt.Sprintf("%s: %s failed: %v", subject, strings.Join(args, " "), err))
		}
		return v
	}
	for name, value := range ask("settings", "CONFIG", "GET", "*").Pairs() {
		f.Settings[name] = value.Text
	}
	if _, version := f.product(); !isAfter("6.0", version) { // earlier versions have no users
		f.Users = ask("users", "ACL", "LIST").Strings()
	}
	if slices.Contains(f.Modules, "search") {
		f.Indexes = ask("search indexes", "FT._LIST").Strings()
	}
	keys := scanner{conn: conn, limit: maxKeys, types: f.Types}
	if err := keys.scan(ctx, databasesIn(f.Info)); err != nil {
		f.Gaps = append(f.Gaps, "keys: "+err.Error())
	}
	return f, conn.Broken()
}

// modulesIn returns the modules in the text of INFO. Their lines all have the same field name, so the
// parsed form holds only one of them.
func modulesIn(info string) (names []string) {
	for line := range strings.Lines(info) {
		if strings.HasPrefix(line, "module:") {
			names = append(names, resp.ParseInfo(line).Sub("module")["name"])
		}
	}
	return names
}

func (f *Facts) inMode(mode string) bool {
	return f.Info["redis_mode"] == mode || f.Info["server_mode"] == mode
}

// product returns the server's name and version. Servers other than Redis report a redis_version too.
func (f *Facts) product() (name, version string) {
	for _, name := range []string{"Valkey", "Dragonfly", "Garnet", "Kvrocks"} {
		if version := f.Info[strings.ToLower(name)+"_version"]; version != "" {
			return name, version
		}
	}
	return "Redis", f.Info["redis_version"]
}

// isAfter reports whether version a has a higher major or minor number than version b.
func isAfter(a, b string) bool { return slices.Compare(majorMinor(a), majorMinor(b)) > 0 }

func majorMinor(version string) []int {
	var major, minor int
	_, _ = fmt.Sscanf(version, "%d.%d", &major, &minor) // a missing number counts as 0
	return []int{major, minor}
}
