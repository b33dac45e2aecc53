package settings

import (
	"bytes"
	"testing"

	"holdfast/conf"
)

func TestRefusalSparesWhatMisleadsNobody(t *testing.T) {
	atEndpoint, behind := conf.TLS{Port: 6381, CertFile: "own", Outgoing: true}, conf.TLS{Outgoing: true}
	for _, c := range []struct {
		tls     conf.TLS
		pairs   string
		refused bool
	}{
		{atEndpoint, "tls-cert-file other", true},
		{atEndpoint, "tls-cert-file own tls-key-file other", true},
		{atEndpoint, "tls-port 6381", true},
		{atEndpoint, "TLS-cert-file own", false},
		{atEndpoint, "protected-mode no port 6379 bind * requirepass word", false},
		{behind, "tls-cert-file other", false},
		{conf.TLS{}, "tls-cert-file other", true},
	} {
		var cfg conf.ProxyConfig
		cfg.TLS = c.tls
		s := Settings{startup: &cfg, Loaded: conf.Of(cfg)}
		if got := s.Refusal(bytes.Fields([]byte(c.pairs))); (got != "") != c.refused {
			t.Errorf("%s with %+v: %q", c.pairs, c.tls, got)
		}
	}
}
