package engine

import (
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

func TestHimportIsRefused(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	_, addr := startProxy(t, "--master", redistest.Start(t).Addr)
	const refused = "HImport PREPARE s f => -ERR HIMPORT is not supported"
	connect(t, addr).wantPipeline("", refused, "MULTI => OK", refused, "EXEC => -EXECABORT", "PING => PONG")
}
