package main

import (
	"context"
	"os"
	"strings"
	"sync"
	"testing"
)

var (
	builder   = &options{holdfast: os.Getenv("HOLDFAST_TEST_PROGRAM")}
	buildOnce = sync.OnceValue(func() error { return builder.need(context.Background(), "holdfast") })
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "failover" { // that command has started itself again, in its own network
		main()
		return
	}
	os.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -ldflags=-w") // debug information takes most of the time of linking
	defer builder.close()
	m.Run()
}

// holdfastProgram returns the path of a holdfast executable. All tests share it, because linking takes seconds.
func holdfastProgram(t *testing.T) string {
	t.Helper()
	if err := buildOnce(); err != nil {
		t.Fatal(err)
	}
	return builder.holdfast
}

// peerbench runs a command line, and returns its report.
func peerbench(t *testing.T, args ...string) (string, error) {
	var out strings.Builder
	cmd := command()
	cmd.SetOut(&out)
	cmd.SetArgs(args)
	err := cmd.ExecuteContext(t.Context())
	return out.String(), err
}
