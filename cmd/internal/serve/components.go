package serve

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"holdfast/conf"
)

// Components returns the addresses of the nodes or the sentinels of the group, as the machine in dir last knew
// them. The value is the process ID of this machine's component while it runs, and 0 for the others.
func Components(dir string, kind conf.Part) (map[string]int, error) {
	r, err := readRecord(dir)
	base := map[conf.Part]int{conf.Node: nodePort, conf.Sentinel: sentinelPort}[kind]
	o, all := &options{portOffset: r.PortOffset}, map[string]int{}
	for _, addr := range o.addrs(storedMembers(dir), base) {
		all[addr] = 0
	}
	all[o.addr(r.Address, base)] = processOf(dir, kind)
	return all, err
}

// processOf finds a component by its command line. The ID that it reports might be of another PID namespace.
func processOf(dir string, kind conf.Part) int {
	own, _ := os.Stat(filepath.Dir(File(dir, kind)))
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		line, _ := os.ReadFile(file)
		args := strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")
		if len(args) < 3 || args[len(args)-2] != kind.String() {
			continue
		}
		// A symbolic link gives the directory another path, and in a container the same path is another directory.
		its := filepath.Dir(args[len(args)-1])
		seen, err := os.Stat(filepath.Join(filepath.Dir(file), "root", its))
		if os.IsPermission(err) { // root without CAP_SYS_PTRACE
			seen, _ = os.Stat(its)
		}
		if os.SameFile(own, seen) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			return pid
		}
	}
	return 0
}
