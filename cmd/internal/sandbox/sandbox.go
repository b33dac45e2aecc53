// Package sandbox runs this program again with the rights of the service. Root can read and write everything, so a
// check as root says little about a start under systemd. For other users, UnitOf and AsOwner find nothing.
package sandbox

import (
	"context"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"syscall"
	"time"
)

const (
	// mark is the environment variable by which a process knows that this package has started it.
	mark = "HOLDFAST_SANDBOXED"
	// patience limits each command.
	patience = time.Minute
)

// InUnit reports whether systemd has started this process.
func InUnit() bool { return os.Getenv("INVOCATION_ID") != "" && os.Getppid() == 1 }

// InService is like InUnit, but false in the transient unit of a check.
func InService() bool { return InUnit() && os.Getenv(mark) == "" }

// needed reports whether this process may have more rights than the service.
func needed() bool { return os.Geteuid() == 0 && !InService() && os.Getenv(mark) == "" }

// AsOwner runs this program as the owner of the first of paths that does not belong to root. It returns that path, and
// what the program has printed. Both are empty if there is no such path, or the program cannot be started.
func AsOwner(ctx context.Context, paths []string, args ...string) (path, output string) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, path := range paths {
		var file syscall.Stat_t
		if !needed() || syscall.Stat(path, &file) != nil || file.Uid == 0 {
			continue
		}
		cmd := exec.CommandContext(ctx, "/proc/self/exe", args...) // the owner may have no access to the program's directory
		cmd.Env = append(os.Environ(), mark+"=1")
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: file.Uid, Gid: file.Gid, Groups: groupsOf(file.Uid)}}
		if out, _ := cmd.CombinedOutput(); cmd.ProcessState != nil {
			return path, string(out)
		}
	}
	return "", ""
}

func groupsOf(uid uint32) (groups []uint32) {
	if u, err := user.LookupId(strconv.Itoa(int(uid))); err == nil {
		ids, _ := u.GroupIds()
		for _, id := range ids {
			n, _ := strconv.Atoi(id)
			groups = append(groups, uint32(n))
		}
	}
	return groups
}
