package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// The peer is a second Holdfast proxy, which reads the configuration template.
func TestClusterComparesTwoProxies(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	testkit.RequireProgram(t, "redis-server")
	testkit.RequireProgram(t, "redis-benchmark")
	program, config := holdfastProgram(t), filepath.Join(t.TempDir(), "template")
	if err := os.WriteFile(config, []byte("port {port}\ncluster {seed}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	flags := strings.Fields("cluster --rounds 1 --requests 1000 --deep-requests 1000 --depth 1 --conns 2 --size 1 --shards 2")
	out, err := peerbench(t, append(flags, "--holdfast", program, "--peer", program+" proxy {config}", "--peer-config", config)...)
	if err != nil {
		t.Fatal(err)
	}
	row := regexp.MustCompile(`(?m)^\| 2 \| 1 \| \S+ \|( [\d.]+ \|){4} [1-9]\d* \|$`)
	if len(row.FindAllString(out, -1)) != 2 {
		t.Errorf("want a row for each proxy:\n%s", out)
	}
}
