package main

import (
	"bytes"
	"debug/elf"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/load"
)

func needPrograms(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		testkit.RequireProgram(t, program)
	}
}

// tinyWorkloads returns the named workloads with few keys and requests.
func tinyWorkloads(t *testing.T, names ...string) []workload {
	t.Helper()
	loads, err := selectLoads(workloads(), names)
	if err != nil {
		t.Fatal(err)
	}
	for i := range loads {
		loads[i].data.keys, loads[i].warmup = 3, 50
	}
	return loads
}

func wantTexts(t *testing.T, got string, texts ...string) {
	t.Helper()
	for _, want := range texts {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

func TestGroupBesideItsPeer(t *testing.T) {
	testkit.Long(t)
	testkit.Slow(t)
	t.Parallel()
	needPrograms(t, "redis-benchmark", "haproxy")
	program := holdfastProgram(t)
	checkLockSymbols(t, program)
	o := compareOptions{options: options{server: redistest.Path(t), holdfast: program, rounds: 1}, appendonly: []string{"no"},
		duration: time.Millisecond, loads: tinyWorkloads(t, "set-1KB", "cache", fairness)}
	var out bytes.Buffer
	if err := o.runGroup(t.Context(), &out); err != nil {
		t.Fatal(err)
	}
	wantTexts(t, out.String(), "| SET 1 KB |", "| cache mix, 1 KB |", "| no | p99 |", "| load | server asked directly | CPU |", "| load | proxy | master | both replicas |")
}

// A function that was renamed would silently lower the share that peerbench lock reports.
func checkLockSymbols(t *testing.T, program string) {
	f, err := elf.Open(program)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	symbols, err := f.Symbols()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range underLock {
		if !slices.ContainsFunc(symbols, func(s elf.Symbol) bool { return s.Name == name }) {
			t.Errorf("the program has no function %s; update underLock", name)
		}
	}
}

func TestMissesAndErrorsFailATrial(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	needPrograms(t, "redis-benchmark")
	d, err := deploy(t.Context(), newContender(redistest.Path(t), "yes", (*deployment).serverAlone))
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()
	for want, data := range map[string]dataset{"keyspace_misses": stringKeys(0, 1), "WRONGTYPE": {"RPUSH", 3, 1, 1}} {
		if err := d.fill(t.Context(), data); err != nil {
			t.Fatal(err)
		}
		for _, w := range tinyWorkloads(t, "get-1client", "hgetall") { // one for each client program
			if _, err := d.measure(t.Context(), w, w.warmup); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: error %v, want %s", w.name, err, want)
			}
		}
	}
}

func TestTablesOfGroup(t *testing.T) {
	trials := func(cpu float64, rates ...int64) (all []trial) {
		for _, rate := range rates {
			all = append(all, trial{Result: &load.Result{Succeeded: rate, Elapsed: time.Second}, cpu: usage{masterRole: cpu}})
		}
		return all
	}
	o := outcome{trials(0.002, 1000, 2000, 4000), trials(0.001, 1500, 1000, 8000), trials(0.004, 500, 500, 2000)}
	r := results{tinyWorkloads(t, "set-1MB"), []pass{{"no", map[string]outcome{"set-1MB": o}}}, []contender{{title: "released build"}}}
	var out bytes.Buffer
	r.print(&out)
	wantTexts(t, out.String(), "| SET 1 MB | 1,500 | 1.50 (0.50–2.00) | 0.50 |", "| SET 1 MB | 3.00 (2.00–4.00) | 0.25 |", "| SET 1 MB | 1.00 (2.00) |")

	out.Reset()
	r.passes = append(r.passes, pass{appendonly: "yes"})
	r.print(&out)
	wantTexts(t, out.String(), "| 0.50 | failed |")
}

func TestLockedShareAndCeiling(t *testing.T) {
	outside := strings.Repeat("\n\t ffff tcp_sendmsg\n\t 4a0 syscall.write\n\n", 9)
	if share, err := lockedShare(outside + "\n\t 4b0 runtime.memmove\n\t 4c0 " + underLock[0] + "\n\n"); share != 0.1 {
		t.Errorf("share %v, error %v; want 0.1", share, err)
	}
	if _, err := lockedShare(outside); err == nil {
		t.Error("a profile without the engine was accepted")
	}
	if byCores, byLock := ceiling(0.5, 0.1, 8), ceiling(0.5, 0.1, 16); byCores != 16 || byLock != 20 {
		t.Errorf("ceilings %v and %v, want 16 and 20", byCores, byLock)
	}
}

func TestBadFlagsAreNamed(t *testing.T) {
	testkit.Long(t)
	for flag, value := range map[string]string{"--loads": "set-3MB", "--appendonly": "always", "--rounds": "0", "--duration": "0s"} {
		if _, err := peerbench(t, "group", flag, value); err == nil || !strings.Contains(err.Error(), flag) {
			t.Errorf("%s %s: error %v", flag, value, err)
		}
	}
}
