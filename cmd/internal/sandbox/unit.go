package sandbox

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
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
	obstacles  []string // the settings that a transient unit cannot reproduce
}

// managedRoots has the parents of the directories that systemd creates for a unit.
var managedRoots = map[string]string{"StateDirectory": "/var/lib/", "LogsDirectory": "/var/log/", "RuntimeDirectory": "/run/", "CacheDirectory": "/var/cache/"}

var accessProperty = regexp.MustCompile(`^(User|Group|SupplementaryGroups|(Pass|Unset)?Environment(File)?|\w+Directory(Mode)?|\w+Paths|` +
	`TemporaryFileSystem|(Protect|Private|Restrict|SocketBind|SystemCall)\w*|AmbientCapabilities|CapabilityBoundingSet|NoNewPrivileges)$`)

// neutralProperty matches the settings of a service on which no finding of the check depends. A setting that neither
// pattern knows is an obstacle, because it may give the service something that root lacks.
var neutralProperty = regexp.MustCompile(`^(Type|Exec(Reload|StartPost|Stop|StopPost)|Standard(Output|Error)|Nice|Slice|UMask|PIDFile|` +
	`NotifyAccess|SuccessExitStatus|LockPersonality|RemoveIPC|ProcSubset|KeyringMode|RuntimeDirectoryPreserve|` +
	`(Restart|Kill|Send|Limit|StartLimit|(Managed)?OOM|Memory|CPU|Allowed|NUMA|IO|IP|Tasks|Device|Syslog|Log|X-)\w*|\w+Sec)$`)

// providerProperty matches the settings of [Unit] by which another unit may prepare files for the service.
var providerProperty = regexp.MustCompile(`^(Wants|Requires|BindsTo|JoinsNamespaceOf)$`)

// UnitOf returns holdfast.service if systemd runs, and that unit may start with the given file. Otherwise it returns nil.
func UnitOf(ctx context.Context, file string) *Unit {
	if _, err := os.Stat("/run/systemd/system"); err != nil || !needed() || file == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	text, _ := exec.CommandContext(ctx, "systemctl", "cat", unitName).Output() // it fails if there is no such unit
	u := parseUnit(string(text))
	if len(u.command) > 2 && sameFile(u.command[0], "/proc/self/exe") && sameFile(u.command[2], file) {
		return u
	}
	if !u.mayRead(file) {
		return nil
	}
	u.obstacles = append(u.obstacles, "ExecStart")
	return u
}

// mayRead reports whether the unit's command may use the file. A script, a variable or a specifier can hide its name.
func (u *Unit) mayRead(file string) bool {
	i := slices.Index(u.command, "serve") + 1
	if i == 0 || i == len(u.command) {
		return len(u.command) > 0
	}
	own := u.command[i]
	return own == file || sameFile(own, file) || strings.ContainsAny(own, "$%") || !filepath.IsAbs(own) && filepath.Base(own) == filepath.Base(file)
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
		case key == "" || key[0] == '#' || key[0] == ';':
		case section == "[Unit]" && providerProperty.MatchString(key) && strings.Contains(value, ".service"):
			u.obstacles = append(u.obstacles, key)
		case section == "[Service]":
			u.set(key, value)
		}
	}
	return u
}

// set applies a line of [Service].
func (u *Unit) set(key, value string) {
	reproduced := !strings.Contains(value, "%") // systemd-run does not expand specifiers as the unit does
	switch {
	case key == "ExecStart":
		u.command, _ = conf.SplitArgs(value)
	case managedRoots[key] != "" && value != "":
		u.addManaged(key, value)
	case accessProperty.MatchString(key):
		u.properties = append(u.properties, "--property="+key+"="+value)
	default: // the packaged ExecStartPre is this check
		reproduced = neutralProperty.MatchString(key) || key == "ExecStartPre" && strings.Contains(value, " --check --help")
	}
	if slices.Contains([]string{"", "no", "false", "off"}, value) { // it cancels the lines before it
		u.obstacles = slices.DeleteFunc(u.obstacles, func(k string) bool { return k == key })
	} else if !reproduced {
		u.obstacles = append(u.obstacles, key)
	}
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
	if len(u.obstacles) > 0 {
		keys := slices.Compact(slices.Sorted(slices.Values(u.obstacles)))
		return 0, fmt.Errorf("cannot check in the sandbox of %s, because the check cannot reproduce its %s", unitName, strings.Join(keys, ", "))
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
