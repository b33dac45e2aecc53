package serve

import (
	"context"
	"io"
	"net/http"
	"strings"
	"time"

	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// livenessEvery is the interval at which the supervisor asks the proxy's /livez.
const livenessEvery = 5 * time.Second

// restartStrandedProxy stops the proxy whenever it reports that it cannot serve again, so that it is
// restarted. It returns when ctx is done.
//
// The new process chooses its group afresh. The supervisor therefore waits until this machine's own sentinel
// and node are part of a working group: if other machines have taken the peers' addresses, the proxy must not
// send this machine's clients to them.
func (m *machine) restartStrandedProxy(ctx context.Context) {
	for poll.Sleep(ctx, livenessEvery) {
		process, asked := m.services[conf.Proxy].Current(), m.loggedIn(ctx)
		cfg, err := conf.Load[conf.ProxyConfig](File(m.plan.dir, conf.Proxy), nil) // a reload may have changed the address
		if err != nil || cfg.Config().Admin == "" {
			continue
		}
		why := askLiveness(ctx, cfg.Config().Admin)
		if why != "" && view.AskSentinel(asked, m.plan.addr(m.plan.self, sentinelPort)).Leader != "" && m.isReady(asked) {
			m.log.Warn("Restarting the proxy, which cannot serve again", "reason", why)
			process.Stop(context.Background(), stopWait)
		}
	}
}

// askLiveness returns why /livez at an admin address fails. It returns "" if it succeeds or does not answer.
func askLiveness(ctx context.Context, admin string) string {
	ctx, cancel := context.WithTimeout(ctx, view.Patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+admin+"/livez", nil)
	if err != nil {
		return ""
	}
	reply, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return ""
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusServiceUnavailable {
		return ""
	}
	why, _ := io.ReadAll(io.LimitReader(reply.Body, 1<<10))
	return strings.TrimSpace(string(why))
}
