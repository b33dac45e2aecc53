package main

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strconv"

	"github.com/spf13/cobra"

	"holdfast/backend"
	"holdfast/conf"
)

// buildCommit is the commit of a program that was built without its repository. The Dockerfile sets
// it with the linker's flag -X.
var buildCommit string

// versionCommand prints the same line as the flag --version.
func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version, the commit and the Go version of this program",
		Args:  noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			fmt.Fprintf(cmd.OutOrStdout(), "%s version %s\n", cmd.Root().Name(), cmd.Root().Version)
			return nil
		},
	}
}

// versionText returns Holdfast's version with the commit and the Go version of the build.
func versionText() string {
	return fmt.Sprintf("%s (commit %s, %s)", backend.Version, commit(), runtime.Version())
}

// redisVersionLine is what redis-server -v prints, for scripts that read it.
func redisVersionLine() string {
	return fmt.Sprintf("Redis server v=%s sha=00000000:0 malloc=holdfast bits=%d build=%s holdfast=%s",
		conf.NewestRedisVersion, strconv.IntSize, commit(), backend.Version)
}

// commit returns the commit that the program was built from, or "unknown".
func commit() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		return commitOf(info.Settings, buildCommit)
	}
	return commitOf(nil, buildCommit)
}

// commitOf returns the commit recorded in the build settings, with "+modified" if the checkout had
// uncommitted changes. It uses fallback if no commit was recorded.
func commitOf(settings []debug.BuildSetting, fallback string) string {
	revision, changes := fallback, ""
	for _, s := range settings {
		switch {
		case s.Key == "vcs.revision":
			revision = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			changes = "+modified"
		}
	}
	if revision == "" {
		return "unknown"
	}
	return revision[:min(12, len(revision))] + changes
}
