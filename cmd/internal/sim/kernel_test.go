package sim

import (
	"path/filepath"
	"testing"

	"holdfast/backend/netio/testkit"
)

func TestKernelBehavesLikeLinux(t *testing.T) {
	testkit.Slow(t)
	native := program{path: filepath.Join(t.TempDir(), "native")}
	goCommand(t, "build", "-buildvcs=false", "-o", native.path, "./kernel/conformance")
	want, _, errLinux := native.execute()
	got, _, err := build(t, "kernel/conformance").execute("simulated")
	if errLinux != nil || err != nil || got != want {
		t.Errorf("Linux (%v):\n%s\nsimulated (%v):\n%s", errLinux, want, err, got)
	}
}
