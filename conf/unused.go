package conf

import "strings"

// unused lists the directives that have no effect while other directives have certain values.
var unused = []struct {
	names string
	while map[string]string
	why   string
}{
	{"group sentinel-kind sentinel-user sentinel-pass", map[string]string{"sentinels": "", "join": ""}, "it applies only with sentinels"},
	{"cluster-split", map[string]string{"cluster": "", "cluster-rehearsal": "off"}, "it applies only with cluster or cluster-rehearsal"},
	{"cluster-rehearsal", map[string]string{"sentinels": "", "join": "", "master": ""}, "the back end is a cluster already"},
	{"subscriber-gaps", map[string]string{"sentinel-kind": "holdfast", "master": "", "cluster": ""}, "a group's subscribers miss no messages"},
	{"read-policy", map[string]string{"consistency": "strong"}, "with consistency strong, the master answers all reads"},
	{"read-policy", map[string]string{"consistency": "fresh", "sentinels": "", "join": ""}, `without sentinels, the master answers all fresh reads; replicas need consistency = "session"`},
	{"client-rate-burst", map[string]string{"client-rate-limit": "0"}, "it applies only with client-rate-limit"},
	{"unixsocketperm", map[string]string{"unixsocket": ""}, "it applies only with unixsocket"},
	{"backup-credentials backup-recipients", map[string]string{"backup-url": ""}, "it applies only with backup-url"},
}

// warnOfUnused skips default values, which sample files contain, and the environment, which components share.
func warnOfUnused[C Config](s *allSources, cfg *C) {
	values := &snapshot[C]{cfg: cfg}
	for _, u := range unused {
		applies := true
		for name, value := range u.while {
			d := Lookup(s.part, name)
			applies = applies && d != nil && values.text(d) == value
		}
		for name := range strings.FieldsSeq(u.names) {
			v := s.find(Lookup(s.part, name), "")
			if !applies || v == nil || v.at == variablePlace(name) {
				continue
			}
			if text := values.text(v.directive); text != v.directive.Default && name+" "+text != "read-policy master" {
				s.warnings = append(s.warnings, Warning{v.at, v.key, u.why})
			}
		}
	}
}
