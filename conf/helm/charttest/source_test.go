package charttest

import (
	"maps"
	"strings"
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
)

func TestOnlyNodesGetTheSourcesSettings(t *testing.T) {
	if text := render(t, "a").file("node.toml"); strings.Contains(text, "source") {
		t.Errorf("0.2.0 would refuse the default node.toml:\n%s", text)
	}
	m := render(t, "a", everything, "--set=source.caSecretKey=ca.pem")
	for _, line := range []string{
		`source-user = "mover"`, `source-tls = "yes"`, `source-psync-command = "xpsync"`,
		`source-password-file = "/etc/holdfast/source/passwords"`, `source-ca = "/etc/holdfast/source/ca.pem"`,
	} {
		if text := m.file("node.toml"); !strings.Contains(text, line) {
			t.Errorf("node.toml lacks %s:\n%s", line, text)
		}
	}
	for name, template := range m.templates() {
		got, want := map[string]string{}, map[string]string{}
		if name == "a-holdfast-node" {
			want = map[string]string{"source/passwords": "old/password", "source/ca.pem": "old-ca/ca.pem"}
		}
		for _, s := range template.Spec.Volumes[0].Projected.Sources {
			if s.Secret != nil && strings.HasPrefix(s.Secret.Name, "old") {
				got[s.Secret.Items[0].Path] = s.Secret.Name + "/" + s.Secret.Items[0].Key
			}
		}
		if !maps.Equal(got, want) {
			t.Errorf("%s mounts %v, want %v", name, got, want)
		}
	}
}

func TestOtherSiteReachesTheDataPort(t *testing.T) {
	ingress := func(values ...string) []networkingv1.NetworkPolicyIngressRule {
		return all[*networkingv1.NetworkPolicy](render(t, "a", values...))[0].Spec.Ingress
	}
	added := ingress("--set=networkPolicy.otherSite[0].ipBlock.cidr=192.0.2.0/24")[len(ingress()):]
	if len(added) != 1 || len(added[0].Ports) != 1 || added[0].Ports[0].Port.IntVal != 6379 || added[0].From[0].IPBlock.CIDR != "192.0.2.0/24" {
		t.Errorf("otherSite adds the rules %+v", added)
	}
}
