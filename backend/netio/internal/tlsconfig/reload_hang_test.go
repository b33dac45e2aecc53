package tlsconfig

import (
	"crypto/tls"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/conf"
)

func TestHandshakesDoNotWaitForFilesThatHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		settings := new(conf.TLS)
		r, _ := newReloader(func() *conf.TLS { return settings }, func(*conf.TLS) (*tls.Config, Certificates, error) {
			time.Sleep(time.Minute)
			return new(tls.Config), nil, nil
		})
		settings.Port++
		old, began := r.cfg.Load(), time.Now()
		for range 2 {
			if r.current() != old || time.Since(began) > checkWait {
				t.Errorf("a handshake has waited %v", time.Since(began))
			}
		}
		if time.Sleep(time.Hour); r.current() == old {
			t.Error("the new files are not in use")
		}
	})
}
