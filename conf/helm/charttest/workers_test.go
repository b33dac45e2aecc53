package charttest

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// The check has the configuration of the Deployment's proxies.
func TestOnlyTheDeploymentIsLoadBalanced(t *testing.T) {
	directive := regexp.MustCompile(`load-balanced = .*`)
	for value, want := range map[string]string{
		"proxy.replicas=2":                    "load-balanced = true",
		"proxy.loadBalanced=true":             "load-balanced = true",
		"proxy.loadBalanced=false":            "load-balanced = false",
		"proxy.config.load-balanced=false":    "load-balanced = false",
		"service.internalTrafficPolicy=Local": "load-balanced = false",
		"proxy.replicas=1":                    "",
	} {
		wanted := map[string]string{"a-holdfast-proxy": want, "a-holdfast-check": want, "a-holdfast-local": "load-balanced = false"}
		for name, template := range render(t, "a", everything, "--set="+value).templates() {
			if got := directive.FindString(template.Annotations["holdfast/proxy.toml"]); got != wanted[name] {
				t.Errorf("with %s, %s has %q", value, name, got)
			}
		}
	}
}

func TestLocalProxies(t *testing.T) {
	const values = "--set=tls.existingSecret=,tls.groupCASecret=ca,localProxy.nodeSelector.apps=shop,localProxy.resources.limits.memory=64Mi"
	m := render(t, "a", everything, values)
	set, service := all[*appsv1.DaemonSet](m)[0].Spec, named[*corev1.Service](t, m, "a-holdfast-local").Spec
	pod, port, update := set.Template.Spec, service.Ports[0], set.UpdateStrategy.RollingUpdate
	for _, c := range []struct{ what, got, want string }{
		{"Service", fmt.Sprintln(*service.InternalTrafficPolicy, service.Type == "", port.Port, port.TargetPort.StrVal, port.NodePort), "Local true 6390 tls 0"},
		{"placement", fmt.Sprintln(pod.NodeSelector, pod.Tolerations, pod.Affinity, pod.TopologySpreadConstraints), "map[apps:shop] [] nil []"},
		{"pod", fmt.Sprintln(pod.Containers[0].Name, pod.PriorityClassName, pod.Containers[0].Resources.Limits.Memory()), "proxy high 64Mi"},
		{"update", fmt.Sprintln(update.MaxSurge, update.MaxUnavailable), "10% 0"},
		{"certificate", set.Template.Annotations["holdfast/proxy.toml"], `"a-holdfast-local.shop.svc.cluster.local"`},
	} {
		if !strings.Contains(c.got, c.want) {
			t.Errorf("%s: got %q, want %q", c.what, c.got, c.want)
		}
	}
	for name, without := range render(t, "a", everything, values, "--set=localProxy.enabled=false").templates() {
		if !reflect.DeepEqual(without, m.templates()[name]) {
			t.Errorf("the local proxies change %s", name)
		}
	}
}

func TestOnePerWorkerAddsToTheUsersAffinity(t *testing.T) {
	for flag, users := range map[string]int{"--set=": 0, everything: 1} {
		templates := render(t, "a", flag).templates()
		for _, name := range []string{"a-holdfast-node", "a-holdfast-sentinel"} {
			rules := templates[name].Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
			if len(rules) != users+1 || rules[users].TopologyKey != corev1.LabelHostname {
				t.Fatalf("%s: %s has the rules %v", flag, name, rules)
			}
			for other, template := range templates {
				if avoids := selects(rules[users].LabelSelector.MatchLabels, template.Labels); avoids != (other == name) {
					t.Errorf("%s: %s avoids %s: %t", flag, name, other, avoids)
				}
			}
		}
	}
}

func TestPodsMayShareAWorkerOnRequest(t *testing.T) {
	for name, template := range render(t, "a", "--set=onePerWorker=false").templates() {
		if affinity := template.Spec.Affinity; affinity != nil && affinity.PodAntiAffinity != nil {
			t.Errorf("%s has the rules %v", name, affinity.PodAntiAffinity)
		}
	}
}

// A client of a local proxy stays connected through the loss of the master's worker with its volumes, and reconnects
// once for an update.
func TestPodsServeLocallyAndReplaceALostWorker(t *testing.T) {
	r := &release{cluster: newCluster(t), chart: chart, name: "a", service: "a-holdfast-local"}
	l := startLoad(r.install("localProxy.enabled=true"))
	promote(r, "node-0")
	r.runJob("test")
	lost := []string{"node-0", "sentinel-0"}
	r.docker("kill", lost...)
	l.awaitProgress()
	for _, name := range lost {
		must(t, os.Rename(filepath.Join(r.cluster.dir, "data-a-holdfast-"+name), filepath.Join(r.cluster.dir, "lost-"+name)))
		r.delete(r.pod(name))
	}
	eventually(t, r.reconcile)
	r.upgrade("proxy.config.timeout=600")
	if l.verify(); l.disconnects != 1 {
		t.Errorf("the client was disconnected %d times, want once", l.disconnects)
	}
}
