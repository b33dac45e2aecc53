package charttest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// reachable returns the components of release a whose port the policies open to a pod of the same namespace.
func reachable(t *testing.T, m manifest, source map[string]string, port int32) string {
	matches := func(selector *metav1.LabelSelector, pod map[string]string) bool {
		s, err := metav1.LabelSelectorAsSelector(selector)
		must(t, err)
		return s.Matches(labels.Set(pod))
	}
	admits := func(rule networkingv1.NetworkPolicyIngressRule) bool {
		return slices.ContainsFunc(rule.Ports, func(p networkingv1.NetworkPolicyPort) bool { return p.Port.IntVal == port }) &&
			(len(rule.From) == 0 || slices.ContainsFunc(rule.From, func(p networkingv1.NetworkPolicyPeer) bool { return matches(p.PodSelector, source) }))
	}
	var open []string
	for _, component := range []string{"node", "sentinel", "proxy", "local"} {
		for _, policy := range all[*networkingv1.NetworkPolicy](m) {
			if matches(&policy.Spec.PodSelector, m.templates()["a-holdfast-"+component].Labels) && slices.ContainsFunc(policy.Spec.Ingress, admits) {
				open = append(open, component)
			}
		}
	}
	return strings.Join(slices.Compact(open), " ")
}

func TestMeshLetsClientsReachOnlyProxies(t *testing.T) {
	const proxies, allPods = "proxy local", "node sentinel proxy local"
	list := func(name, app string) string {
		return ",networkPolicy." + name + "[0].podSelector.matchLabels.app=" + app
	}
	for _, c := range []struct {
		values             string
		port               int32
		fromShop, fromNode string
	}{
		{"mesh=", 4143, "", ""},
		{"mesh=", 15008, "", ""},
		{"mesh=linkerd", 15008, "", ""},
		{"mesh=linkerd", 4143, proxies, allPods},
		{"mesh=istio-ambient", 15008, proxies, allPods},
		{"mesh=linkerd" + list("clients", "shop"), 4143, proxies, allPods},
		{"mesh=linkerd" + list("clients", "other"), 4143, "", allPods},
		{"mesh=linkerd" + list("sidecars", "shop") + list("monitoring", "other"), 4143, allPods, allPods},
	} {
		m := render(t, "a", "--set=localProxy.enabled=true,"+c.values)
		shop, node := reachable(t, m, map[string]string{"app": "shop"}, c.port), reachable(t, m, m.templates()["a-holdfast-node"].Labels, c.port)
		if shop != c.fromShop || node != c.fromNode {
			t.Errorf("%+v: the shop reaches %q, and a node %q", c, shop, node)
		}
	}
}

func TestOnlyNamedPodsReadTheStatusPage(t *testing.T) {
	for values, want := range map[string]string{
		"": "",
		"networkPolicy.monitoring[0].podSelector.matchLabels.app=other": "",
		"networkPolicy.monitoring[0].podSelector.matchLabels.app=shop":  "node sentinel proxy local",
	} {
		m := render(t, "a", "--set=localProxy.enabled=true", "--set="+values)
		if got := reachable(t, m, map[string]string{"app": "shop"}, 9121); got != want {
			t.Errorf("%q: the shop reaches %q, want %q", values, got, want)
		}
	}
}

func TestLinkerdDetectsNoProtocol(t *testing.T) {
	m := render(t, "a", "--set=mesh=linkerd,tls.groupCASecret=ca,localProxy.enabled=true")
	for component, want := range map[string]string{"node": "16379,6379", "sentinel": "26379,27379", "proxy": "6380,6381", "local": "6380,6381"} {
		if got := m.templates()["a-holdfast-"+component].Annotations["config.linkerd.io/opaque-ports"]; got != want {
			t.Errorf("%s has the opaque ports %q, want %q", component, got, want)
		}
	}
	for _, port := range named[*corev1.Service](t, m, "a-holdfast").Spec.Ports {
		if port.AppProtocol == nil {
			t.Errorf("the port %s has no protocol", port.Name)
		}
	}
}

func TestCheckCanLeaveOutThePods(t *testing.T) {
	for value, want := range map[string]string{
		"":                        "node-config nodes-ready proxy-config sentinel-config sentinels-ready",
		"upgrade.checkPods=false": "node-config proxy-config sentinel-config",
	} {
		var names []string
		for _, container := range render(t, "a", "--set="+value).templates()["a-holdfast-check"].Spec.Containers {
			names = append(names, container.Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%q: the check has %q, want %q", value, got, want)
		}
	}
}

// writeParent makes dir a chart that depends on Holdfast's under each alias, and returns dir.
func writeParent(t *testing.T, dir string, aliases ...string) string {
	must(t, os.CopyFS(filepath.Join(dir, "charts", "holdfast"), os.DirFS(chart)))
	metadata, values := fmt.Sprintf("apiVersion: v2\nname: %q\nversion: 1.0.0\ndependencies:\n", filepath.Base(dir)), ""
	for _, alias := range aliases {
		metadata += "- {name: holdfast, version: '*', alias: " + alias + "}\n"
		values += alias + ": {image: {repository: holdfast}}\n"
	}
	must(t, os.WriteFile(filepath.Join(dir, "Chart.yaml"), []byte(metadata), 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "values.yaml"), []byte(values), 0o600))
	return dir
}

func TestAliasesDoNotCollide(t *testing.T) {
	parent := writeParent(t, t.TempDir(), "cache", "queue")
	_, err := renderChart(parent, "a")
	wantError(t, err, "both use the name a-holdfast: set a different fullnameOverride")

	m, err := renderChart(parent, "a", "--set=queue.fullnameOverride=queue")
	must(t, err)
	for _, service := range []string{"a-holdfast", "queue"} {
		for name, template := range m.templates() {
			if got := selects(named[*corev1.Service](t, m, service).Spec.Selector, template.Labels); got != (name == service+"-proxy") {
				t.Errorf("%s selects %s: %t", service, name, got)
			}
		}
	}

	writeParent(t, filepath.Join(parent, "charts", "inner"), "cache")
	_, err = renderChart(parent, "a", "--set=queue.fullnameOverride=queue,inner.cache.fullnameOverride=inner")
	wantError(t, err, "give a different alias")
}
