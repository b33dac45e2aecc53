package days

import (
	"fmt"
	"path/filepath"
	"regexp"
	"time"

	"holdfast/backend/netio"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/conf"
)

// traits are the ways in which the machines and clients of a day may differ from the defaults.
var traits = []struct {
	name  string
	oneIn int
	apply func(d *day)
}{
	{"host names", 2, func(d *day) { d.named = true }},
	{"session reads", 3, func(d *day) { d.settings["consistency"] = `"session"` }},
	{"TLS", 3, (*day).useTLS},
	{"memory limits", 3, func(d *day) { d.limited = true }},
	{"a floating address", 2, func(d *day) { d.settings["floating-address"] = `"` + floatingIP + `"` }},
	{"a standby", 2, func(d *day) { d.twoSites = true }},
	{"expiring keys", 2, func(d *day) { d.expiring = true }},
	{"idle clients", 3, func(d *day) { d.idle = time.Duration(500+d.IntN(1500)) * time.Millisecond }},
}

// memoryLimit is shared by the processes of a machine, on a day with that trait.
const memoryLimit = 160 << 20

// drawTraits gives the day random traits, and those whose names match the pattern with, unless that is empty.
func (d *day) drawTraits(with string) {
	for _, trait := range traits {
		if d.oneIn(trait.oneIn) || with != "" && regexp.MustCompile(with).MatchString(trait.name) {
			d.count("~ a day with " + trait.name)
			trait.apply(d)
		}
	}
}

func (d *day) useTLS() {
	ca := filepath.Join(d.TempDir(), "group-ca.pem")
	harness.MustRun(d.T, harness.Program(), "ca", "create", ca)
	d.settings["tls-group-ca"] = fmt.Sprintf("%q", ca)
	var err error
	d.tls, err = netio.ClientTLS(&conf.TLS{GroupCA: ca, GroupLifetime: 72 * time.Hour}) // also valid where the clock is a day ahead
	d.must(nil, err)
}

// endpointPort returns the port that the day's applications use.
func (d *day) endpointPort() string {
	if d.tls != nil {
		return proxyTLSPort
	}
	return proxyPort
}

func (d *day) readsAreFresh() bool { return d.settings["consistency"] == "" }
