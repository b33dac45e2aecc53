package operations

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
	"holdfast/conf"
)

// A group whose components communicate only over TLS elects a master, replicates and fails over.
// Only the proxy has a plaintext port.
func TestAGroupByTLSAlone(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	file := selfsigned.File(t, "group")
	dir := t.TempDir()
	opts, err := up.Parse(strings.Fields(harness.ClusterPorts(t)))
	if err != nil {
		t.Fatal(err)
	}
	secret := func(part string, port int, lines ...string) *harness.Service {
		return harness.NewService(t, part, dir, port, append([]string{"port 0", fmt.Sprintf("tls-port %d", port), "tls-cert-file " + file,
			"tls-key-file " + file, "tls-ca-cert-file " + file, "tls-replication yes"}, lines...)...)
	}
	var nodes []*harness.Service
	var members, sentinels []string
	for i := range 3 {
		nodes = append(nodes, secret("node", opts.NodePort+i, "managed yes"))
		members = append(members, fmt.Sprintf("s%d=%s", i+1, harness.Local(opts.RaftPort+i)))
		sentinels = append(sentinels, harness.Local(opts.SentinelPort+i))
	}
	for _, n := range nodes {
		n.Start(t)
	}
	for i := range 3 {
		secret("sentinel", opts.SentinelPort+i, fmt.Sprintf("sentinel monitor mymaster 127.0.0.1 %d 2", opts.NodePort),
			fmt.Sprintf("sentinel known-replica mymaster 127.0.0.1 %d", opts.NodePort+1),
			fmt.Sprintf("sentinel known-replica mymaster 127.0.0.1 %d", opts.NodePort+2),
			"sentinel write-acks-policy mymaster strict", // so that a busy machine cannot lower write-acks just before the kill
			"sentinel down-after-milliseconds mymaster 1000", "sentinel raft-tls yes", fmt.Sprintf("sentinel raft-id s%d", i+1),
			"sentinel raft-members "+strings.Join(members, " ")).Start(t)
	}
	proxy := harness.NewService(t, "proxy", dir, opts.ProxyPort, "tls-cert-file "+file, "tls-key-file "+file, "tls-ca-cert-file "+file,
		"tls-replication yes", "sentinels "+strings.Join(sentinels, " "), "group mymaster", "hold-timeout 60s")
	proxy.Start(t)

	harness.AwaitDo(t, 20*time.Second, harness.Local(proxy.Port), "PING")
	harness.MustDo(t, harness.Local(proxy.Port), "SET", "abc", "hahahahah")
	nodes[0].Kill()
	harness.MustDo(t, harness.Local(proxy.Port), "SET", "def", "second") // held until there is another master
	harness.AwaitValue(t, harness.Local(proxy.Port), "abc", "hahahahah")

	cfg, err := netio.ClientTLS(&conf.TLS{CertFile: file, KeyFile: file, CACertFile: file})
	if err != nil {
		t.Fatal(err)
	}
	for _, addr := range sentinels {
		harness.Await(t, 20*time.Second, addr+" knows the other sentinels by their TLS ports", func() error {
			v, err := harness.DoWith(t, client.Options{TLS: cfg}, 5*time.Second, addr, "SENTINEL", "CKQUORUM", "mymaster")
			if err == nil && !strings.HasPrefix(v.Text, "OK 3 usable Sentinels") {
				err = errors.New(v.Text)
			}
			return err
		})
		if _, err := harness.Do(t, 2*time.Second, addr, "PING"); err == nil {
			t.Errorf("%s answers without TLS", addr)
		}
	}
}
