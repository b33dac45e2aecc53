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
		source-user source-ca source-psync-command
		backup-url backup-credentials backup-recipients group address-map raft.id monitor.name`) // backup-url refuses keys
	for _, d := range Directives(All) {
		isText := slices.Contains([]Type{String, List, Lines, Renames}, d.Type)
		if isText && !d.Confidential() && !place.MatchString(d.Name) && !slices.Contains(public, d.Name) {
			t.Errorf("mark %s as Secret, or list it here", d.Name)
		}
		a, b := Outline{Values: map[string]string{}}, Outline{Values: map[string]string{}}
		a.set(d, "planted")
		b.set(d, "other")
		if isText && strings.Contains(a.String()+a.describe(d), "planted") || d.Confidential() != (a.String() == b.String()) {
			t.Errorf("the outlines of two values of %s are %v and %v", d.Name, a, b)
		}
	}
}

func TestOutlineTellsEditsAndWhatARestartChanged(t *testing.T) {
	start := func(flags string) *Settings[NodeConfig] {
		s, err := Load[NodeConfig]("", strings.Fields(flags))
		if err != nil {
			t.Fatal(err)
		}
		s.BeginOutline()
		return s
	}
	was := ParseOutline(start("--maxmemory 5 --dbfilename a --timeout 9").Outline())
	was.Started = was.Started.Add(-1)
	s := start("--dbfilename b --timeout 9 --list-compress-depth 2")
	for _, p := range []Pair{{Name: "hz", Value: "20"}, {Name: "hz", Value: "30"}, {Name: "replicaof", Value: "a 1"}} {
		if err := s.Put(p); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	for _, e := range ParseOutline(s.Outline()).Since(Node, was) {
		got = append(got, e.Text)
	}
	slices.Sort(got)
	if want := []string{"hz set to 20", "hz set to 30", "started with dbfilename changed", "started with list-compress-depth set to 2", "started with maxmemory set to 0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
