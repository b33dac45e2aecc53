package up

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// layoutFile names the file that records how many nodes and sentinels created a directory's data, and
// on which ports. The raft state identifies them by address, so a group restarted on other ports would
// never become ready.
const layoutFile = "layout"

// layout returns the options that the stored data depends on.
func (o *Options) layout() string {
	return fmt.Sprintf("--nodes %d --sentinels %d --node-port %d --sentinel-port %d --raft-port %d\n",
		o.Nodes, o.Sentinels, o.NodePort, o.SentinelPort, o.RaftPort)
}

// checkLayout returns an error if the data in o.Dir was created with other numbers or ports of nodes
// and sentinels. In a new directory, it checks the passwords and records the current values.
func (o *Options) checkLayout() error {
	file := filepath.Join(o.Dir, layoutFile)
	had, err := conf.ReadText(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if _, err := o.groupPassword().Comments(); err != nil {
			return err
		}
		return conf.WriteAtomic(file, []byte(o.layout()), 0o644)
	case err != nil:
		return err
	case strings.TrimSpace(had) != strings.TrimSpace(o.layout()):
		return fmt.Errorf("the data in %s belongs to a group started with %s; use the same options or another --dir, or delete %s if it is damaged",
			o.Dir, strings.TrimSpace(had), file)
	}
	return nil
}

// checkOwner returns an error if dir belongs to `holdfast serve`.
func checkOwner(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, supervise.MachineFile)); err == nil {
		return fmt.Errorf("the data in %s belongs to holdfast serve, not to holdfast up; use another --dir", dir)
	}
	return nil
}
