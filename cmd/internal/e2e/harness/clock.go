package harness

import (
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

// SkewClock sets the wall clock of a stopped process off by skew, in whole seconds; 0 sets it right again.
//
// Linux has no namespace for the wall clock. Go reads it through the vDSO, of which each process can have
// a private copy. SkewClock writes a new clock_gettime into the unused end of the vDSO, and a jump to it over
// the old one. It works only on amd64.
func SkewClock(pid int, skew time.Duration) error {
	begin, end, err := vdsoOf(pid)
	if err != nil {
		return err
	}
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", pid), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer memory.Close()
	entry, err := symbolOffset(io.NewSectionReader(memory, begin, end-begin), "__vdso_clock_gettime")
	if err != nil {
		return err
	}
	word := func(n int64) []byte { return binary.LittleEndian.AppendUint32(nil, uint32(n)) }
	function := slices.Concat(
		[]byte{0xb8}, word(syscall.SYS_CLOCK_GETTIME), // mov eax, number
		[]byte{0x0f, 0x05},                                      // syscall
		[]byte{0x85, 0xff, 0x74, 0x01},                          // test edi, edi; jz: the clock is CLOCK_REALTIME
		[]byte{0xc3},                                            // ret
		[]byte{0x48, 0x81, 0x06}, word(int64(skew/time.Second)), // add [rsi], seconds
		[]byte{0xc3}, // ret
	)
	const jumpSize = 5
	at := end - int64(len(function))
	if _, err := memory.WriteAt(function, at); err != nil {
		return err
	}
	_, err = memory.WriteAt(append([]byte{0xe9}, word(at-(begin+entry+jumpSize))...), begin+entry)
	return err
}

func vdsoOf(pid int) (begin, end int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	for line := range strings.Lines(string(text)) {
		if strings.Contains(line, "[vdso]") {
			_, err = fmt.Sscanf(line, "%x-%x", &begin, &end)
			return begin, end, err
		}
	}
	return 0, 0, errors.Join(err, errors.New("it has no vDSO"))
}

func symbolOffset(image io.ReaderAt, name string) (int64, error) {
	file, err := elf.NewFile(image)
	if err != nil {
		return 0, err
	}
	symbols, err := file.DynamicSymbols()
	for _, s := range symbols {
		if s.Name == name {
			return int64(s.Value), nil
		}
	}
	return 0, errors.Join(err, errors.New("the vDSO lacks "+name))
}
