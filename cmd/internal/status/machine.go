package status

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/supervise"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// MachineDir returns the directory of `holdfast serve` on this machine, or "".
func (o *Options) MachineDir() string {
	dirs := []string{o.Dir}
	if !o.DirGiven {
		dirs = append(dirs, reach.UnitDir())
	}
	for _, dir := range dirs {
		if serve.Waiting(dir) != nil { // first, because the wait ends after the files are written
			return dir
		}
		if _, err := os.Stat(serve.File(dir, conf.Proxy)); err == nil {
			return dir
		}
	}
	return ""
}

// StoppedMachine returns MachineDir if its files select the group although `holdfast serve` does not run there, or "".
func (o *Options) StoppedMachine() string {
	dir := o.MachineDir()
	if len(o.Sentinels) > 0 || o.FileGiven || supervise.Runs(o.Dir) || supervise.Runs(dir) {
		return ""
	}
	return dir
}

// readMachine takes the group from the files of `holdfast serve` in dir. It prefers the sentinel's list of
// members, because the proxy's file may lack machines that were added.
func (o *Options) readMachine(dir string) (target, error) {
	if err := serve.Waiting(dir); err != nil {
		return target{}, err
	}
	t, err := o.readProxy(serve.File(dir, conf.Proxy), nil)
	if err != nil {
		return t, err
	}
	if members := serve.Sentinels(dir); len(members) > 0 {
		t.state.Sentinels = processes(members)
	}
	t.required, t.state.Nodes = true, ownNode(dir)
	return t, nil
}

// ownNode returns the node of the machine in dir. The sentinels do not list it until it has registered, and the
// group is not whole before that.
func ownNode(dir string) []up.Process {
	settings, err := conf.Load[conf.NodeConfig](serve.File(dir, conf.Node), nil)
	if err != nil {
		return nil // the sentinels' list is then all that is known
	}
	cfg := settings.Config()
	port := cfg.Port
	if cfg.TLS.Outgoing {
		port = cfg.TLS.Port
	}
	return processes([]string{net.JoinHostPort(cfg.ReplicaAnnounceIP, strconv.Itoa(port))})
}

// FindGroup returns the name, sentinels and credentials of the group that an address selects, or else
// of the group that `holdfast serve` runs on this machine. With o.File it looks in all the places that Run does.
func (o *Options) FindGroup(ctx context.Context) (group string, sentinels []string, access view.Access, err error) {
	if len(o.Sentinels) == 0 && o.File == "" && o.MachineDir() == "" {
		return "", nil, access, fmt.Errorf("holdfast serve has no readable files in %s: name its directory with --dir, or a sentinel with --sentinel HOST:26379", o.Dir)
	}
	t, err := o.find(ctx)
	if err != nil {
		return "", nil, access, err
	}
	sentinels = up.Addrs(t.state.Sentinels)
	if t.groupID != "" {
		g := view.AskGroup(view.WithAccess(ctx, t.access), t.group, nil, sentinels)
		err = t.checkGroup(&g)
	}
	return t.group, sentinels, t.access, err
}

// NodeConfig returns the settings of this machine's node, or the defaults if it has none. The packages and the
// chart keep the node's file beside the proxy's.
func (o *Options) NodeConfig() (*conf.NodeConfig, error) {
	file := filepath.Join(filepath.Dir(o.File), "node.toml")
	if _, err := os.Stat(file); err != nil {
		file = ""
	}
	if nodes, _ := up.Configs[conf.NodeConfig](o.Dir, conf.Node); len(nodes) > 0 && !o.FileGiven {
		return nodes[0], nil
	}
	if dir := o.MachineDir(); dir != "" && !o.FileGiven {
		file = serve.File(dir, conf.Node)
	}
	settings, err := conf.Load[conf.NodeConfig](file, nil)
	if err != nil {
		return nil, err
	}
	return settings.Config(), nil
}
