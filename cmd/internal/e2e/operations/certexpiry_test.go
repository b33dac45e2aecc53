package operations

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

const day = 24 * time.Hour

// Only the raft ports of this group use TLS between components, so nothing but the dates shows that it cannot fail over.
func TestCertificateExpiryIsReported(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	dir, ca, port := t.TempDir(), certify(t, nil, 900*day, "ca"), freeport.Port(t)
	file, caFile := filepath.Join(dir, "own.pem"), savePEM(t, filepath.Join(dir, "ca.pem"), ca)
	renew := func(life time.Duration) { savePEM(t, file, certify(t, ca, life, "own")) }
	renew(20 * day)
	c := harness.StartCluster(t, fmt.Sprintf("--tls-cert-file %s --tls-key-file %[1]s --tls-ca-cert-file %s --raft.tls yes --proxy.tls-port %d", file, caFile, port))
	node := c.Master()
	harness.MustDo(t, node.Addr, "CONFIG", "SET", "tls-port", fmt.Sprint(freeport.Port(t)))
	status := []string{"status", "--dir", c.Opts.Dir}

	awaitOutput(c, 0, "node "+node.Addr+", proxy "+c.Proxy()+`: the certificate "CN=own" in `+file+" expires in under 20 days", append(status, "--wait", "20s")...)
	for _, admin := range []string{c.AdminOf(node), c.AdminOf(c.Leader()), harness.Local(c.Opts.AdminPort)} {
		harness.MustGet(t, "http://"+admin+"/healthz")
		harness.Await(t, 20*time.Second, admin+" is ready", func() error { // during an election, a sentinel is not ready
			_, err := harness.Get("http://" + admin + "/readyz")
			return err
		})
		if text := harness.MustGet(t, "http://"+admin+"/metrics"); !strings.Contains(text, `_expiry_timestamp_seconds{file="`+file+`",subject="CN=own",use="server"}`) {
			t.Errorf("%s lacks the metric", admin)
		}
	}
	info := resp.ParseInfo(harness.MustDo(t, node.Addr, "INFO", "tls"))
	if info.Int("tls_server_cert_expires_in_seconds")/86400 != 19 || info["tls_client_cert_serial"] != "none" || info["tls_ca_cert_serial"] != fmt.Sprintf("%X", ca.Leaf.SerialNumber.Bytes()) {
		t.Errorf("INFO tls: %v", info)
	}

	harness.WriteFile(t, file, "half a file")
	awaitOutput(c, 0, "it stays in use until you repair the changed files", status...)

	renew(-time.Minute)
	awaitOutput(c, 1, "failover possible: no (a failover needs new connections; sentinel ", status...)
	harness.Await(t, 20*time.Second, "the page says why no failover is possible", func() error {
		return harness.CheckText(harness.MustGet(t, "http://"+harness.Local(c.Opts.AdminPort)+"/live.json"), `"possible":"no","reason":"a failover needs new connections`)
	})

	renew(90 * day)
	harness.Await(t, 20*time.Second, "the notices end without a new connection", func() error {
		if out, _, code := harness.Execute(t, time.Minute, status...); code != 0 || strings.Contains(out, "certificate-") {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
}
