package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"holdfast/backend"
	"holdfast/election"
)

func resetGroupIDCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "reset-group-id DIR...",
		Short: "Make stopped nodes and sentinels forget their group's id",
		Long: `Reset-group-id turns a copy, such as cloned machines, into a separate group. Stop all
of its components, and run this on each machine. The group gets a new id at its
next start. DIR is the dir of a node or sentinel, or its parent directory.

Nodes keep their data, users and settings. Sentinels lose their raft log, and start
from their configuration files. Nothing is changed if one of them is running.`,
		Example: "  holdfast reset-group-id /var/lib/holdfast",
		RunE: func(cmd *cobra.Command, dirs []string) error {
			if len(dirs) == 0 {
				return seeHelp(cmd, errors.New("reset-group-id takes at least one directory"))
			}
			var all []componentDir
			for _, dir := range dirs {
				found, err := stoppedComponents(dir)
				if err != nil {
					return err
				}
				all = append(all, found...)
			}
			return resetGroupID(cmd.OutOrStdout(), all)
		},
	}
}

// componentDir is the data directory of a node or sentinel, with the function that resets the group ID
// stored there.
type componentDir struct {
	kind, path string
	reset      func(dir string, dryRun bool) (found bool, err error)
}

// stoppedComponents finds the nodes and sentinels in root and directly below it. It returns an error
// if there are none, or one is running.
func stoppedComponents(root string) (all []componentDir, err error) {
	entries, err := os.ReadDir(root)
	if err != nil {
		return nil, err
	}
	dirs := []string{root}
	for _, e := range entries {
		if e.IsDir() && e.Name() != "lost+found" {
			dirs = append(dirs, filepath.Join(root, e.Name()))
		}
	}
	for _, dir := range dirs {
		for _, c := range []componentDir{{"node", dir, backend.ResetGroupID}, {"sentinel", dir, election.ResetGroupID}} {
			switch found, err := c.reset(dir, true); {
			case err != nil:
				return nil, err
			case found:
				all = append(all, c)
			}
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no group id is stored in %s: name the dir of a node or sentinel, which has the file epoch or raft.db", root)
	}
	return all, nil
}

func resetGroupID(out io.Writer, all []componentDir) error {
	for _, c := range all {
		if _, err := c.reset(c.path, false); err != nil {
			return err
		}
		fmt.Fprintf(out, "Reset the %s in %s\n", c.kind, c.path)
	}
	return nil
}
