package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/sandbox"
	"holdfast/cmd/internal/serve"
	"holdfast/conf"
)

// checkServe runs holdfast serve --check. Root leaves the check to the unit's sandbox, if a unit has this file. If that
// is impossible, only invalid lines and flags fail, because the unit may supply files, flags and variables.
func checkServe(ctx context.Context, args []string) error {
	file, flags := conf.SplitFlags(args)
	unit := sandbox.UnitOf(ctx, file)
	if unit != nil {
		switch status, err := unit.Run(ctx, append(flags, "--check")...); {
		case errors.Is(err, sandbox.ErrSetup):
			return err
		case err != nil:
			warn(err.Error())
		case status != 0:
			return exitStatus(status)
		default:
			return nil
		}
	}
	if file == reach.UnitFile && len(flags) == 0 && !sandbox.InUnit() && !exists("data") {
		_ = os.Chdir(reach.UnitHome) // the unit's relative paths begin there; without the package, it does not exist
	}
	warnings, err := serve.Check(ctx, args, sandbox.InService())
	for _, w := range warnings {
		warn(w)
	}
	if err != nil && unit != nil && !serve.IsMalformed(args) {
		warn("the check ended at this finding, which may not apply within the unit: " + err.Error())
		return nil
	} else if err != nil {
		return err
	}
	// The owner is only a guess at the service's user, so these findings do not fail the check.
	path, output := sandbox.AsOwner(ctx, []string{serve.Dir(args), file}, slices.Concat([]string{"serve"}, args, []string{"--check"})...)
	for line := range strings.Lines(output) {
		if _, text, _ := strings.Cut(strings.TrimSpace(line), ": "); !slices.Contains(warnings, text) {
			warn(fmt.Sprintf("for the owner of %s: %s", path, text))
		}
	}
	return nil
}
