package rights

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

func TestTokenOfAGroupWithoutPasswordWarns(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := &group{t: t, dir: t.TempDir(), ca: filepath.Join(t.TempDir(), "ca.pem")}
	harness.MustRun(t, harness.Program(), "ca", "create", g.ca)
	sentinel := g.start("sentinel", harness.MonitorDirectives([]int{g.start("node", fmt.Sprint("control-port ", freeport.Port(t))).Port}, freeport.Port(t))...)
	testkit.Within(t, time.Minute, "a token with a warning", func() error {
		out, stderr, _ := harness.Execute(t, time.Minute, "token", "create", "web", "--sentinel", harness.Local(sentinel.Port), "--tls-group-ca", g.ca)
		if !strings.HasPrefix(out, "hf1_") || !strings.Contains(stderr, "can read, write and administer") {
			return errors.New(out + stderr)
		}
		return nil
	})
}
