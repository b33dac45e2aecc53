package sandbox

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"holdfast/conf"
)

const (
	unitName = "holdfast.service"
	// firstSetupStatus is the lowest exit status by which systemd reports that it could not prepare a process.
	firstSetupStatus = 200
)

// ErrSetup means that the unit itself is at fault, so that it would not start with any settings.
var ErrSetup = errors.New("systemd cannot set up the sandbox of " + unitName)

// Unit has the settings of holdfast.service, with its drop-ins.
type Unit struct {
	command    []string // the words of ExecStart
	properties []string // the lines that decide what the command can access
	obstacle   string   // a setting whose effect depends on the unit's name
}

// managedRoots has the parents of the directories that systemd creates for a unit.
var managedRoots = map[string]string{"StateDirectory": "/var/lib/", "LogsDirectory": "/var/log/", "RuntimeDirectory": "/run/", "CacheDirectory": "/var/cache/"}

var accessProperty = regexp.MustCompile(`^(User|Group|SupplementaryGroups|Environment(File)?|\w+Directory(Mode)?|\w+Paths|` +
	`TemporaryFileSystem|(Protect|Private|Restrict)\w*|AmbientCapabilities|CapabilityBoundingSet|NoNewPrivileges)$`)

// UnitOf returns holdfast.service if systemd runs, and that unit starts this program with the given file. Otherwise it returns nil.
func UnitOf(ctx context.Context, file string) *Unit {
	if _, err := os.Stat("/run/systemd/system"); err != nil || !needed() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	text, _ := exec.CommandContext(ctx, "systemctl", "cat", unitName).Output() // it fails if there is no such unit
	if u := parseUnit(string(text)); len(u.command) > 2 && sameFile(u.command[0], "/proc/self/exe") && sameFile(u.command[2], file) {
		return u
	}
	return nil
}

func sameFile(a, b string) bool {
	infoA, _ := os.Stat(a)
	infoB, _ := os.Stat(b)
	return os.SameFile(infoA, infoB)
}

func parseUnit(text string) *Unit {
	u, section := &Unit{}, ""
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", " ")) {
		key, value, _ := strings.Cut(line, "=")
		switch key, value = strings.TrimSpace(key), strings.TrimSpace(value); {
		case strings.HasPrefix(key, "["):
			section = key
		case strings.HasPrefix(key, "# /") && strings.HasSuffix(key, ".conf"): // systemctl cat begins the next file
			section = ""
		case section != "[Service]":
		case key == "ExecStart":
			u.command, _ = conf.SplitArgs(value)
		case strings.Contains(key, "Credential") || key == "DynamicUser":
			u.obstacle = key
		case managedRoots[key] != "" && value != "":
			u.addManaged(key, value)
		case accessProperty.MatchString(key):
			u.properties = append(u.properties, "--property="+key+"="+value)
		}
	}
	return u
}

// addManaged leaves only missing directories to systemd. After a change of User, it would take the others from the
// running service.
func (u *Unit) addManaged(key, names string) {
	for name := range strings.FieldsSeq(names) {
		dir, variable := managedRoots[key]+name, strings.ToUpper(strings.TrimSuffix(key, "Directory"))+"_DIRECTORY"
		if _, err := os.Stat(dir); err != nil {
			u.properties = append(u.properties, "--property="+key+"="+name)
		} else {
			u.properties = append(u.properties, "--property=ReadWritePaths="+dir, "--setenv="+variable+"="+dir)
		}
	}
}

// Run runs the unit's command with more arguments in a transient unit, and returns its exit status. The command writes
// to this process's standard error.
func (u *Unit) Run(ctx context.Context, more ...string) (status int, _ error) {
	if u.obstacle != "" {
		return 0, fmt.Errorf("cannot check in the sandbox of %s, because it has %s", unitName, u.obstacle)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	// systemd-run reports its own failures by the same statuses as those of its command, so try one that cannot fail.
	trial := u.transient(ctx, u.command[0], "version")
	if out, err := trial.CombinedOutput(); trial.ProcessState.ExitCode() >= firstSetupStatus {
		return 0, fmt.Errorf("%w (%w): its User and all its ReadWritePaths must exist; journalctl -e has the reason", ErrSetup, err)
	} else if err != nil {
		return 0, fmt.Errorf("cannot check in the sandbox of %s: systemd-run: %w: %s", unitName, err, bytes.TrimSpace(out))
	}
	cmd := u.transient(ctx, slices.Concat(u.command, more)...)
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); cmd.ProcessState.ExitCode() < 0 {
		return 0, fmt.Errorf("systemd-run: %w", err)
	}
	return cmd.ProcessState.ExitCode(), nil
}

func (u *Unit) transient(ctx context.Context, command ...string) *exec.Cmd {
	// Without RuntimeDirectoryPreserve, systemd would afterwards delete the sockets of a service that has just started.
	// Without a description, it would log the command, which may have a password.
	flags := []string{"--quiet", "--pipe", "--collect", "--description=holdfast serve --check", "--property=RuntimeDirectoryPreserve=yes", "--setenv=" + mark + "=1", "--"}
	return exec.CommandContext(ctx, "systemd-run", slices.Concat(u.properties, flags, command)...)
}
