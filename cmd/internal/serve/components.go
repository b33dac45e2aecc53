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
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		if line, _ := os.ReadFile(file); strings.HasSuffix(string(line), "\x00"+kind.String()+"\x00"+File(dir, kind)+"\x00") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			return pid
		}
	}
	return 0
}
