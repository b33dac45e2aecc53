package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"holdfast/backend/groupca"
	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/status"
	"holdfast/cmd/internal/up"
	"holdfast/conf"
)

func caCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Create and change the CA file for TLS in a group",
		Long: `Ca manages the file that tls-group-ca names. Every machine has a copy, and issues its own
certificates from it. The file has the CA's private key: applications get only the output
of "ca cert" and "ca issue".`,
		Args: followedBy("create, cert, issue, rotate or retire"),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(caCreateCommand(), caCertCommand(), caIssueCommand(), caRotateCommand(), caRetireCommand())
	return cmd
}

// withCA returns a RunE that calls run with the CA file that the first argument names.
func withCA(run func(*cobra.Command, []string, *groupca.CA) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		ca, err := groupca.Load(args[0], time.Now())
		if err != nil {
			return err
		}
		if info, err := os.Stat(args[0]); err == nil && info.Mode()&0o004 != 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "%s holds the CA's key, and its permissions let every user read it: run chmod o-r %[1]s\n", args[0])
		}
		return run(cmd, args, ca)
	}
}

func caCreateCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "create FILE",
		Short: "Create a CA file",
		Long: `Create writes a new CA, valid for ten years, to a file that only its owner can read. It
never overwrites a file. Run it once, and copy the file to every machine. If root runs it,
the file belongs to the owner of its directory.`,
		Example: "  holdfast ca create /etc/holdfast/group-ca.pem",
		Args:    oneArgument("file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ca, err := groupca.New(time.Now())
			if err != nil {
				return err
			}
			text, err := ca.PEM()
			if err != nil {
				return err
			}
			if err := createFile(args[0], text, 0o600); errors.Is(err, fs.ErrExist) {
				return fmt.Errorf("%s exists: to change a group's CA, use holdfast ca rotate", args[0])
			} else if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "created %s: copy it to every machine, and set tls-group-ca to its path there\n", args[0])
			return nil
		},
	}
}

func caCertCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "cert FILE",
		Short: "Print the CA's public certificate, for applications",
		Long: `Cert prints what applications need to verify the endpoint. It is no secret. Between
"ca rotate" and "ca retire" it has both the new and the previous CA.`,
		Example: "  holdfast ca cert /etc/holdfast/group-ca.pem > ca.crt",
		Args:    oneArgument("file"),
		RunE: withCA(func(cmd *cobra.Command, _ []string, ca *groupca.CA) error {
			_, err := cmd.OutOrStdout().Write(ca.PublicPEM())
			return err
		}),
	}
}

func caIssueCommand() *cobra.Command {
	var out string
	var days uint16
	cmd := &cobra.Command{
		Use:   "issue FILE NAME",
		Short: "Issue a client certificate to an application",
		Long: `Issue writes NAME.crt and NAME.key, and overwrites neither. NAME is the certificate's
common name. The endpoint accepts the certificate; the ports between components do not.`,
		Example: "  holdfast ca issue /etc/holdfast/group-ca.pem shop",
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) != 2 || args[1] == "":
				return seeHelp(cmd, errors.New("issue takes the CA file and the application's name"))
			case days == 0:
				return errors.New("--days must be at least 1")
			case out == "" && strings.Contains(args[1], "/"):
				return fmt.Errorf("the name %q is no file name: name the files with --out", args[1])
			}
			return nil
		},
		RunE: withCA(func(cmd *cobra.Command, args []string, ca *groupca.CA) error {
			issued, err := ca.Application(args[1], time.Duration(days)*24*time.Hour, time.Now())
			if err != nil {
				return err
			}
			cert, key, err := groupca.Encode(issued)
			if err != nil {
				return err
			}
			base := cmp.Or(out, args[1])
			if err = createFile(base+".key", key, 0o600); err != nil {
				return err
			}
			if err = createFile(base+".crt", cert, 0o644); err != nil {
				return errors.Join(err, os.Remove(base+".key"))
			}
			fmt.Fprintf(cmd.OutOrStdout(), "created %s.crt and %[1]s.key, valid until %s\n", base, issued.Leaf.NotAfter.Format(time.DateOnly))
			return nil
		}),
	}
	cmd.Flags().StringVar(&out, "out", "", "write `PATH`.crt and PATH.key instead")
	cmd.Flags().Uint16Var(&days, "days", 365, "`number` of days for which the certificate is valid, at most as long as the CA")
	return cmd
}

func caRotateCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "rotate FILE",
		Short: "Put a new CA into the file, and keep trusting the previous one",
		Long: `Rotate is the first of two steps that change a group's CA. Run it on one machine only, and
copy the file to the others in any order. Running machines use it without a reload.`,
		Example: "  holdfast ca rotate /etc/holdfast/group-ca.pem",
		Args:    oneArgument("file"),
		RunE: editingCA(func(cmd *cobra.Command, args []string, ca *groupca.CA, read string) error {
			next, err := ca.Rotate(time.Now())
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			return replaceCA(cmd, args[0], read, next, `has a new CA. Next:
  1. copy this file to every other machine; do not run rotate there
  2. give applications the output of holdfast ca cert, and new certificates from holdfast ca issue if they have any
  3. run holdfast ca retire`)
		}),
	}
}

func caRetireCommand() *cobra.Command {
	var o status.Options
	var force bool
	cmd := &cobra.Command{
		Use:   "retire FILE",
		Short: "Remove the previous CA from the file",
		Long: `Retire is the second step that changes a group's CA. Copy the file to every machine again.
Machines and applications that have only the previous CA are then locked out.

On a machine of holdfast serve, it first checks that every machine uses the new CA.`,
		Example: "  holdfast ca retire /etc/holdfast/group-ca.pem",
		Args:    oneArgument("file"),
		RunE: editingCA(func(cmd *cobra.Command, args []string, ca *groupca.CA, read string) error {
			next, err := ca.Retire()
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			if o.DirGiven = cmd.Flags().Changed("dir"); !force {
				err = serve.CheckRetirement(cmd.Context(), o.MachineDir(), ca, next)
			}
			if errors.Is(err, serve.ErrOtherCA) && !o.DirGiven {
				fmt.Fprintf(cmd.ErrOrStderr(), "not checked that every machine has the new CA: %v\n", err)
			} else if err != nil {
				return fmt.Errorf("nothing was changed: %w; --force skips this check", err)
			}
			return replaceCA(cmd, args[0], read, next, "has only the new CA: copy it to every other machine")
		}),
	}
	cmd.Flags().StringVar(&o.Dir, "dir", up.Defaults().Dir, "directory of holdfast serve on this machine")
	cmd.Flags().BoolVar(&force, "force", false, "do not check the machines")
	return cmd
}

// editingCA is like withCA, and also passes the text that the file had before, for replaceCA.
func editingCA(run func(*cobra.Command, []string, *groupca.CA, string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		read, _ := conf.ReadText(args[0]) // withCA reports the error
		return withCA(func(cmd *cobra.Command, args []string, ca *groupca.CA) error { return run(cmd, args, ca, read) })(cmd, args)
	}
}

func replaceCA(cmd *cobra.Command, file, read string, ca *groupca.CA, outcome string) error {
	text, err := ca.PEM()
	if err == nil {
		err = conf.ReplaceText(file, read, string(text))
	}
	if err == nil {
		fmt.Fprintln(cmd.OutOrStdout(), file, outcome)
	}
	return err
}

// createFile writes a file that must not exist. Root gives it to the directory's owner, so that a service can read
// what was created in its directory with sudo.
func createFile(name string, text []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	if dir, err := os.Stat(filepath.Dir(name)); err == nil && os.Geteuid() == 0 {
		owner := dir.Sys().(*syscall.Stat_t)
		_ = conf.SetOwner(f, int(owner.Uid), int(owner.Gid)) // some file systems have no owners
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		os.Remove(name)
	}
	return err
}
