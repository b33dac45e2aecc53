package main

import (
	"context"
	"os"
	"sync"
	"testing"
)

var (
	builder   = &bench{options: &options{holdfast: os.Getenv("HOLDFAST_TEST_PROGRAM")}}
	buildOnce = sync.OnceValues(func() (string, error) { return builder.find(context.Background(), "holdfast") })
)

func TestMain(m *testing.M) {
	defer builder.close()
	m.Run()
}

// holdfastProgram returns the path of a holdfast executable. All tests share it, because linking takes seconds.
func holdfastProgram(t *testing.T) string {
	t.Helper()
	program, err := buildOnce()
	if err != nil {
		t.Fatal(err)
	}
	return program
}
