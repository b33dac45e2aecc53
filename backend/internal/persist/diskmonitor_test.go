package persist

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/format/aof/disktest"
)

// What the monitor reports, and how often it checks, through a day on which the disk fills,
// hangs and works again.
func TestDiskMonitor(t *testing.T) {
	m, began := new(diskMonitor), time.Unix(1000, 0)
	needs := DiskNeeds{Dir: "data", Log: true}
	at := func(second int) time.Time { return began.Add(time.Duration(second) * time.Second) }
	says := func(second int, want DiskReport) {
		t.Helper()
		if got := m.Report(needs, at(second)); got != want {
			t.Errorf("after %d s it reports %+v, want %+v", second, got, want)
		}
	}
	check := func(second int, asked bool, size int, result error) {
		t.Helper()
		if got := m.Begin(asked, at(second)); got != size {
			t.Fatalf("after %d s a check of %d bytes begins, want %d", second, got, size)
		}
		if size > 0 {
			m.End(result, at(second))
		}
	}
	full := errors.New("no space left on device")

	says(0, DiskReport{Proved: Never, Failed: Never})
	check(0, false, checkSize, nil)
	check(4, false, 0, nil)
	check(4, true, checkSize, nil)
	says(5, DiskReport{Proved: time.Second, Failed: Never})
	check(9, false, checkSize, full)
	says(9, DiskReport{Fault: full.Error(), StopWrites: true, Proved: 5 * time.Second})
	needs.Log = false
	says(9, DiskReport{Fault: full.Error(), Proved: 5 * time.Second})
	needs.Log = true
	check(10, false, roomSize, nil)
	says(20, DiskReport{Proved: 10 * time.Second, Failed: 10 * time.Second})

	if m.Begin(false, at(20)) == 0 {
		t.Fatal("no check begins")
	}
	says(30, DiskReport{Proved: 20 * time.Second, Failed: 20 * time.Second})
	says(31, DiskReport{Fault: "a write to data is hanging", StopWrites: true, Proved: 21 * time.Second})
	check(40, true, 0, nil)
	m.End(nil, at(50))
	says(50, DiskReport{Proved: 30 * time.Second, Failed: 0})

	m.set(bySnapshot, full, at(60))
	says(60, DiskReport{Fault: full.Error(), Proved: 40 * time.Second})
	needs.Snapshots = true
	says(60, DiskReport{Fault: full.Error(), StopWrites: true, Proved: 40 * time.Second})
}

func TestWriteDurably(t *testing.T) {
	dir := t.TempDir()
	if err := writeDurably(aof.OS, dir, checkSize); err != nil {
		t.Error(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%v is left, %v", left, err)
	}
	if err := writeDurably(aof.OS, filepath.Join(dir, "none"), checkSize); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without the directory it returns %v", err)
	}
	disk := disktest.New()
	for _, c := range []struct {
		prepare func()
		want    string
	}{
		{func() {}, ""},
		{func() { disk.Limit(checkSize - 1) }, "cannot write to d: no space left on device"},
		{func() { disk.Limit(-1); disk.FailSyncs(true) }, "cannot write to d: input/output error"},
		{func() { disk.FailSyncs(false) }, ""},
	} {
		c.prepare()
		syncs, text := disk.Syncs(), ""
		if err := writeDurably(disk, "d", checkSize); err != nil {
			text = err.Error()
		}
		if text != c.want || text == "" && disk.Syncs() == syncs {
			t.Errorf("it returns %q, want %q, after %d syncs", text, c.want, disk.Syncs()-syncs)
		}
	}
}
