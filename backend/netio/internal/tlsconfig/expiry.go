package tlsconfig

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Certificate is a loaded certificate whose expiry matters.
type Certificate struct {
	*x509.Certificate
	Use  string
	File string

	link  bool  // components cannot connect to each other once it has expired
	spare bool  // a trusted CA that the component's own chain does not lead to; those of peers may
	stale error // why the files have not been loaded since they changed
}

// The values of Certificate.Use. The alert rules depend on them.
const (
	useServer      = "server" // with its intermediates, like useClient
	useClient      = "client"
	useCA          = "ca"
	useGroupCA     = "group-ca"
	usePreviousCA  = "previous-ca" // still trusted after a rotation
	useIssued      = "issued"      // from the group's CA; it renews itself
	useApplication = "application" // from the group's CA, and presented by a client
)

const (
	noticeAhead = 28 * 24 * time.Hour // under the 30 days at which certbot and cert-manager renew
	spareGrace  = 7 * 24 * time.Hour  // how long a spare CA is listed after it has expired in this process
)

var started = time.Now()

func byExpiry(a, b Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// Certificates is a list of certificates.
type Certificates []Certificate

// with adds c, so that the list has only one certificate with each use, file and subject.
func (all Certificates) with(c Certificate) Certificates {
	i := slices.IndexFunc(all, func(o Certificate) bool {
		return o.Use == c.Use && o.File == c.File && o.Subject.String() == c.Subject.String()
	})
	if i < 0 {
		return append(all, c)
	}
	if all[i].spare {
		all[i] = c
	}
	return all
}

// dependencies returns the chain of cfg, which came from file, as far as the first of the trusted CAs, and then the
// other CAs as spares. Of several issuers, verifiers find the one that lasts longest, so an outdated copy of a
// renewed CA or an old cross-certificate is left out.
func dependencies(cfg *tls.Config, use, file string, trusted Certificates) (path Certificates) {
	candidates := slices.Clone(trusted)
	for _, pair := range cfg.Certificates {
		path = append(path, Certificate{Certificate: pair.Leaf, Use: use, File: file})
		for _, der := range pair.Certificate[1:] {
			if c, err := x509.ParseCertificate(der); err == nil {
				candidates = append(candidates, Certificate{Certificate: c, Use: use, File: file})
			}
		}
	}
	slices.SortStableFunc(candidates, func(a, b Certificate) int { return byExpiry(b, a) })
	for len(path) > 0 && path[len(path)-1].Use != useCA {
		last := path[len(path)-1]
		i := slices.IndexFunc(candidates, func(c Certificate) bool {
			return bytes.Equal(c.RawSubject, last.RawIssuer) && (c.Equal(last.Certificate) || last.CheckSignatureFrom(c.Certificate) == nil)
		})
		if i < 0 {
			break
		}
		path = append(path, candidates[i])
		candidates = slices.Delete(candidates, i, i+1)
	}
	if use == useServer && cfg.ClientAuth == tls.NoClientCert {
		return path
	}
	for _, c := range candidates {
		seen := slices.ContainsFunc(path, func(o Certificate) bool { return o.Use == useCA && bytes.Equal(o.RawSubject, c.RawSubject) })
		if c.Use == useCA && !seen {
			c.spare = slices.ContainsFunc(path, func(o Certificate) bool { return o.Use == useCA }) // no peer is accepted without any CA
			path = append(path, c)
		}
	}
	return path
}

// inUse leaves out all spare CAs but the next to expire. Nothing tells whether a peer depends on one, so it counts
// until it has expired, and for a while after that, but does not spoil a bundle for ever.
func (all Certificates) inUse(now time.Time) (used Certificates) {
	var next Certificates
	for _, c := range all {
		if !c.spare {
			used = append(used, c)
		} else if c.NotAfter.After(started) && now.Sub(c.NotAfter) < spareGrace {
			next = Certificates{c} // dependencies lists the latest first
		}
	}
	return append(used, next...)
}

// Report calls notice for each certificate that has expired, or will soon. None is a problem of the component,
// because a failed health check would close the connections that still work, and stop the update that renews it.
func (all Certificates) Report(notice func(kind, format string, args ...any)) {
	told := map[string]bool{}
	for _, c := range all {
		left := time.Until(c.NotAfter)
		if c.Use == useIssued || left > noticeAhead {
			continue
		}
		kind, when := "certificate-expiring", fmt.Sprintf("expires in under %d days, at", int(left.Hours()/24)+1)
		if left < 0 && c.link {
			kind, when = "link-certificate-expired", "expired at"
		} else if left < 0 {
			kind, when = "certificate-expired", "expired at"
		} else if left < 24*time.Hour {
			when = "expires within a day, at"
		}
		where := "in " + c.File
		if c.Use == useApplication {
			where = "of an application"
		}
		text := fmt.Sprintf("the certificate %q %s %s %s: %s", c.Subject, where, when, c.NotAfter.UTC().Format(time.RFC3339), c.remedy(left < 0))
		if !told[kind+text] {
			notice(kind, "%s", text)
		}
		told[kind+text] = true
	}
}

func (c Certificate) remedy(expired bool) string {
	switch {
	case c.Use == useGroupCA && expired:
		return "make a new file with holdfast ca create, copy it to every machine and restart them"
	case c.Use == useGroupCA:
		return "run holdfast ca rotate, and copy the file to every machine"
	case c.Use == usePreviousCA:
		return "it is the previous CA, so move the applications to the new one, and run holdfast ca retire"
	case c.Use == useApplication:
		return "give it a new one from holdfast ca issue; a restart of this component forgets one that is no longer used"
	case c.stale != nil:
		return "it stays in use until you repair the changed files: " + c.stale.Error()
	case c.spare:
		return "renew it and the certificates that it has signed, or remove it if no peer uses it"
	}
	return "replace it with a renewed one, which is loaded without a restart"
}

// InfoLines returns the fields of Valkey's INFO tls. Each describes the first certificate of its kind to expire.
func (all Certificates) InfoLines() string {
	var b strings.Builder
	for _, kind := range [][2]string{{useServer, useIssued}, {useClient, useIssued}, {useCA, useGroupCA}} {
		serial, seconds := "none", 0
		for _, use := range kind {
			if i := slices.IndexFunc(all, func(c Certificate) bool { return c.Use == use }); i >= 0 && serial == "none" {
				serial, seconds = fmt.Sprintf("%02X", all[i].SerialNumber.Bytes()), int(all[i].NotAfter.Unix()-time.Now().Unix())
			}
		}
		fmt.Fprintf(&b, "tls_%s_cert_serial:%s\r\ntls_%[1]s_cert_expires_in_seconds:%[3]d\r\n", kind[0], serial, seconds)
	}
	return b.String()
}
