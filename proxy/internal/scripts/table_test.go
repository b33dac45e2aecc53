package scripts

import (
	"fmt"
	"strings"
	"testing"
)

func add(t *Table, o Origin, text string) { t.Add(o, DigestOf([]byte(text)), []byte(text)) }

func has(t *Table, text string) bool {
	got, found := t.Text(DigestOf([]byte(text)))
	return found && string(got) == text
}

func TestGeneratedScriptsEvictOnlyEachOther(t *testing.T) {
	for limit, padding := range map[int]int{MaxScripts: 0, 3: MaxBytes / 4} {
		script := func(i int) string { return fmt.Sprint("return ", i, strings.Repeat(" ", padding)) }
		var table, restored Table
		add(&table, Loaded, "return 'loaded'")
		for i := range limit + 1 {
			add(&table, Evaluated, script(i))
		}
		add(&table, Loaded, strings.Repeat(" ", MaxBytes+1))
		restored.Restore(table.Snapshot())
		if has(&restored, script(0)) || !has(&restored, script(1)) || !has(&restored, script(limit)) || !has(&restored, "return 'loaded'") {
			t.Errorf("with room for %d scripts, the table did not evict exactly the oldest one", limit)
		}
	}
}

func TestParseDigest(t *testing.T) {
	const sum = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"
	for arg, want := range map[string]bool{sum: true, strings.ToUpper(sum): true, "": false, sum + "00": false, "x" + sum[1:]: false} {
		if d, ok := ParseDigest([]byte(arg)); ok != want || ok && d != DigestOf([]byte("return 1")) {
			t.Errorf("ParseDigest(%q) = %x, %v", arg, d, ok)
		}
	}
}
