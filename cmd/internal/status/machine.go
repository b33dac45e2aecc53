package status

import (
	"fmt"
	"os"

	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// unitDir is the directory of `holdfast serve` under the packaged systemd unit.
const unitDir = "/var/lib/holdfast/data"

// machineDir returns the directory of `holdfast serve` on this machine, or "".
func (o *Options) machineDir() string {
	dirs := []string{o.Dir}
	if !o.DirGiven {
		dirs = append(dirs, unitDir)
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

// readMachine takes the group from the files of `holdfast serve` in dir. It prefers the sentinel's list of
// members, because the proxy's file may lack machines that were added.
func (o *Options) readMachine(dir string) (target, error) {
	if err := serve.Waiting(dir); err != nil {
		return target{}, err
	}
	t, err := o.readProxy(serve.File(dir, conf.Proxy), nil)
	if members := serve.Sentinels(dir); err == nil && len(members) > 0 {
		t.state.Sentinels = processes(members)
	}
	return t, err
}

// FindGroup returns the name, sentinels and credentials of the group that o.Sentinels selects, or else
// of the group that `holdfast serve` runs on this machine.
func (o *Options) FindGroup() (group string, sentinels []string, access view.Access, err error) {
	if len(o.Sentinels) == 0 && o.machineDir() == "" {
		return "", nil, access, fmt.Errorf("holdfast serve has no readable files in %s: name its directory with --dir, or a sentinel with --sentinel HOST:26379", o.Dir)
	}
	t, err := o.locate()
	if err != nil {
		return "", nil, access, err
	}
	access, err = o.Access(t.access)
	return t.group, addrs(t.state.Sentinels), access, err
}
