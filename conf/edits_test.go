package conf

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A new directive that takes free text fails this test until somebody has decided whether tools may show it.
func TestEveryTextIsConfidentialOrKnownToBePublic(t *testing.T) {
	place := regexp.MustCompile(`(file|filename|dir|dirname|script|hook|cpulist|-ip|-addr|address|hostname|nodename)$`)
	public := strings.Fields(`bind unixsocket availability-zone tls-group-ca tls-group-names tls-ciphers tls-ciphersuites
		sentinel-user auth-user monitor.auth-user proc-title-template syslog-ident ignore-warnings locale-collate
		backup-url backup-credentials group address-map raft.id monitor.name`) // backup-url refuses keys
	for _, d := range Directives(All) {
		isText := slices.Contains([]Type{String, List, Lines, Renames}, d.Type)
		if isText && !d.Confidential() && !place.MatchString(d.Name) && !slices.Contains(public, d.Name) {
			t.Errorf("mark %s as Secret, or list it here", d.Name)
		}
		if isText && strings.Contains(d.describeEdit("planted"), "planted") {
			t.Errorf("the history shows the text of %s", d.Name)
		}
	}
}
