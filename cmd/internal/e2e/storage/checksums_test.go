package storage

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// The previous release and this build take turns with the same files. Each is killed, and leaves a torn write that the
// other cuts and appends to. The torn batch announces an end before, or far beyond, that of the appended data.
func TestReleasesShareFilesWithChecksums(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	released := harness.PreviousRelease(t)
	for preamble, tornSize := range map[string]int{"yes": 40, "no": 100_000} {
		k := newKillable(t, "--appendonly yes --appendfsync always --aof-use-rdb-preamble "+preamble)
		count, offset, zeros := 0, 0, strings.Repeat("\x00", 1500)
		for stage := range 8 {
			k.program = []string{released, ""}[stage%2]
			k.start("")
			if loaded, _ := k.offset(); loaded != offset {
				t.Fatalf("stage %d begins at offset %d, want %d", stage, loaded, offset)
			}
			if stage == 3 || stage == 6 {
				harness.MustDo(t, k.addr(), "BGREWRITEAOF")
				testkit.Eventually(t, "the file is rewritten", func() bool { return k.info("aof_rewrites") == "1" && k.info("aof_rewrite_in_progress") == "0" })
			}
			for range 5 {
				harness.MustDo(t, k.addr(), "SET", "bitmap", zeros)
				for range 4 {
					harness.MustDo(t, k.addr(), "PUBLISH", "channel", "counted in place")
				}
				if count++; harness.MustDo(t, k.addr(), "INCR", "n") != strconv.Itoa(count) {
					t.Fatalf("stage %d has lost writes", stage)
				}
			}
			offset, _ = k.offset()
			for _, program := range []string{released, harness.Program()} {
				if out, err := exec.Command(program, "check-aof", k.onlyFile("*/*.manifest")).CombinedOutput(); err != nil {
					t.Fatalf("stage %d: %s: %v: %s", stage, program, err, out)
				}
			}
			k.killDuringWrite(tornSize)
		}
	}
}

// killDuringWrite leaves the files as a crash does that interrupts the write of a value.
func (k *killable) killDuringWrite(size int) {
	harness.MustDo(k.t, k.addr(), "SET", "torn", strings.Repeat("x", size))
	k.kill()
	file := k.onlyFile("*/*.incr.aof")
	stat, err := os.Stat(file)
	if err == nil {
		err = os.Truncate(file, stat.Size()-int64(size)/2)
	}
	if err != nil {
		k.t.Fatal(err)
	}
}
