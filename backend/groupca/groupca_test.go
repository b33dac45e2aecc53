package groupca

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 5e8, time.UTC)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func chain(c tls.Certificate) []*x509.Certificate {
	return must(x509.ParseCertificates(slices.Concat(c.Certificate...)))
}

func TestNeighboringStepsOfARotationAcceptEachOther(t *testing.T) {
	steps := []*CA{must(New(now))}
	for range 2 {
		rotated := must(steps[len(steps)-1].Rotate(now))
		steps = append(steps, rotated, must(rotated.Retire()))
	}
	for i, a := range steps {
		a = must(Parse(must(a.PEM()), now))
		for j, b := range steps {
			want := max(i-j, j-i) <= 1 || i%2 == 1 && j%2 == 1 // both rotated files have the second CA
			err := errors.Join(a.Verify(chain(must(b.Component(nil, time.Hour, now))), now), b.Verify(chain(must(a.Component(nil, time.Hour, now))), now))
			if (err == nil) != want || a.SharesWith(b) != want {
				t.Errorf("steps %d and %d: %v, SharesWith %v, want %v", i, j, err, a.SharesWith(b), want)
			}
		}
	}
}

func TestIssuedCertificates(t *testing.T) {
	ca := must(New(now))
	c := must(ca.Component([]string{"db.example.", "", "[::1]", "fe80::1%eth0", "127.0.0.1"}, time.Second, now))
	for _, name := range []string{"db.example", "::1", "fe80::1", "127.0.0.1"} {
		if err := c.Leaf.VerifyHostname(name); err != nil {
			t.Error(err)
		}
	}
	for after, valid := range map[time.Duration]bool{-23 * time.Hour: true, time.Second: true, 2 * time.Second: false} {
		if err := ca.Verify(chain(c), now.Add(after)); (err == nil) != valid {
			t.Errorf("after %v: %v", after, err)
		}
	}
	app := must(ca.Application("Holdfast component", 200000*time.Hour, now))
	if err := ca.Verify(chain(app), now); !errors.Is(err, ErrNotComponent) || !app.Leaf.NotAfter.Equal(ca.Certificate().NotAfter) {
		t.Errorf("an application's certificate: %v, expires %v", err, app.Leaf.NotAfter)
	}
}

func TestParseFilesAsPeopleSaveThem(t *testing.T) {
	ca := must(must(New(now)).Rotate(now))
	text := string(must(ca.PEM()))
	blocks := pemBlock.FindAllString(text, -1)
	slices.Reverse(blocks)
	for name, saved := range map[string]string{
		"Windows":  "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"),
		"UTF-16":   "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00",
		"indented": "ca: |\n  " + strings.ReplaceAll(text, "\n", "\n  "),
		"one line": strings.ReplaceAll(text, "\n", " "),
		"reversed": strings.Join(blocks, ""),
		"twice":    string(ca.PublicPEM()) + text + text,
	} {
		if got, err := Parse([]byte(saved), now); err != nil || string(must(got.PEM())) != text {
			t.Errorf("%s: read another CA, or %v", name, err)
		}
	}
	appCert, appKey, _ := Encode(must(ca.Application("app", time.Hour, now)))
	limited := *ca.Certificate()
	limited.PermittedDNSDomains = []string{"example.com"}
	constrained := &CA{key: ca.key, trusted: []*x509.Certificate{must(sign(&limited, &limited, ca.key.Public(), ca.key))}}
	for want, saved := range map[string]string{
		"may not issue":      string(must(constrained.PEM())),
		"no PEM certificate": "secret\n",
		"no private key":     string(ca.PublicPEM()),
		"belongs to none":    string(ca.PublicPEM()) + string(appKey),
		"is not a CA's":      string(appCert) + string(appKey),
		"encrypted":          strings.ReplaceAll(text, "PRIVATE", "ENCRYPTED PRIVATE"),
		"damaged":            text[:len(text)-40],
		"expired on 2039":    string(must(must(New(now.AddDate(-1, 0, 0))).PEM())),
		"clock":              string(must(must(New(now.AddDate(10, 0, 0))).PEM())),
	} {
		if _, err := Parse([]byte(saved), now.AddDate(9, 6, 0)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
