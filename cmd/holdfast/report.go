package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/incident"
	"holdfast/cmd/internal/status"
)

func reportCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "report [ADDR]",
		Short: "Write an archive about a group for a bug report",
		Long: `Report writes the versions, settings, verdicts, events and metrics of a group to a new
.tar.gz file, without passwords, keys, values or logs. It finds the group as status does,
takes what the running components tell, and lists what it could not get. If it
cannot see the group at all, it still writes the file, and exits 1.`,
		Args: optionalAddress,
	}
	output := cmd.Flags().StringP("output", "o", "", "`file` to create; default: holdfast-report-TIME.tar.gz")
	runOnGroup(cmd, true, func(o status.Options, _ []string) error {
		name := cmp.Or(*output, time.Now().UTC().Format("holdfast-report-20060102-150405.tar.gz"))
		file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return fmt.Errorf("%w: name a new file with --output", err)
		}
		var r incident.Report
		r.Add("version.txt", "the version of this program", func(w io.Writer) { fmt.Fprintln(w, versionText()) })
		unseen := status.Gather(cmd.Context(), o, &r)
		r.Lacks("the group", unseen)
		if err := errors.Join(cmd.Context().Err(), r.Write(file), file.Close()); err != nil {
			return errors.Join(err, os.Remove(name))
		}
		fmt.Fprintf(cmd.OutOrStdout(), "wrote %s:\n%s", name, r.Summary())
		if unseen != nil {
			return status.ErrUnhealthy
		}
		return nil
	})
	return cmd
}
