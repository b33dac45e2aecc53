package charttest

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// installed serves a manifest from a mock of the Kubernetes API, and returns the flags with which the chart's
// lookups find it.
func installed(t *testing.T, m manifest) []string {
	groups := new(metav1.APIGroupList)
	replies := map[string]any{
		"/version": map[string]string{"major": "1", "minor": "34", "gitVersion": "v1.34.0"},
		"/api":     metav1.APIVersions{Versions: []string{"v1"}},
		"/apis":    groups,
	}
	for i, object := range slices.Concat(m, allKinds(t)) {
		kind := object.GetObjectKind().GroupVersionKind()
		version := metav1.GroupVersionForDiscovery{GroupVersion: kind.GroupVersion().String(), Version: kind.Version}
		base := "/api/v1"
		if kind.Group != "" {
			base = "/apis/" + version.GroupVersion
		}
		if kind.Group != "" && replies[base] == nil {
			groups.Groups = append(groups.Groups, metav1.APIGroup{Name: kind.Group, Versions: []metav1.GroupVersionForDiscovery{version}})
		}
		plural, _ := meta.UnsafeGuessKindToResource(kind)
		list, _ := replies[base].(metav1.APIResourceList)
		list.GroupVersion = version.GroupVersion
		if !slices.ContainsFunc(list.APIResources, func(r metav1.APIResource) bool { return r.Kind == kind.Kind }) {
			list.APIResources = append(list.APIResources, metav1.APIResource{Name: plural.Resource, Kind: kind.Kind, Namespaced: true})
		}
		replies[base] = list
		if i < len(m) {
			replies[path.Join(base, "namespaces", namespace, plural.Resource, object.(metav1.Object).GetName())] = withStatus(object, all[*corev1.Pod](m))
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reply, found := replies[r.URL.Path]
		if !found && strings.HasSuffix(r.URL.Path, "/pods") {
			http.Error(w, "the chart must not need the right to list pods", http.StatusForbidden)
			return
		} else if !found {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(reply)
	}))
	t.Cleanup(server.Close)
	return []string{"--kube-apiserver", server.URL, "--dry-run=server", "--is-upgrade", "--disable-openapi-validation"}
}

// withStatus returns the object with the counts of its pods, if it has any.
func withStatus(object runtime.Object, pods []*corev1.Pod) runtime.Object {
	count := func(template corev1.PodTemplateSpec) (total, ready, updated int32) {
		for _, p := range pods {
			if strings.HasPrefix(p.Name, object.(metav1.Object).GetName()) {
				total, ready = total+1, ready+int32(len(p.Status.Conditions))
				if maps.Equal(p.Annotations, template.Annotations) {
					updated++
				}
			}
		}
		return total, ready, updated
	}
	object = object.DeepCopyObject()
	switch o := object.(type) {
	case *appsv1.StatefulSet:
		o.Status.Replicas, o.Status.ReadyReplicas, o.Status.UpdatedReplicas = count(o.Spec.Template)
	case *appsv1.Deployment:
		o.Status.Replicas, o.Status.ReadyReplicas, o.Status.UpdatedReplicas = count(o.Spec.Template)
	}
	return object
}

var everyKind = sync.OnceValues(func() (manifest, error) { return renderChart(chart, "a", everything, "--set=auth.existingSecret=") })

// allKinds returns an object of each kind that the API server must know.
func allKinds(t *testing.T) manifest {
	m, err := everyKind()
	must(t, err)
	return m
}

func password(m manifest) string { return string(all[*corev1.Secret](m)[0].Data["password"]) }

func TestUpgradeKeepsGeneratedPassword(t *testing.T) {
	first := render(t, "a")
	if password(render(t, "a")) == password(first) {
		t.Error("two installations have the same password")
	}
	if password(render(t, "a", installed(t, first)...)) != password(first) {
		t.Error("an upgrade changed the password")
	}
}

func TestReinstallFindsThePassword(t *testing.T) {
	first := render(t, "a")
	secret := all[*corev1.Secret](first)[0]
	maps.Copy(secret.Annotations, map[string]string{"meta.helm.sh/release-name": "a", "meta.helm.sh/release-namespace": namespace})
	flags := slices.DeleteFunc(installed(t, kept(first)), func(flag string) bool { return flag == "--is-upgrade" })
	if password(render(t, "a", flags...)) != password(first) {
		t.Error("the new release has another password")
	}
	if password(render(t, "a", append(flags, "--set=auth.password=mine")...)) != "mine" {
		t.Error("the new release ignores auth.password")
	}
}

// passwordChange is the procedure of docs/kubernetes.md.
var passwordChange = []string{
	"auth.alternatePassword=new",
	"auth.password=new,auth.alternatePassword=old",
	"auth.alternatePassword=",
}

func TestUpgradesChangePassword(t *testing.T) {
	m := render(t, "a", "--set=auth.password=old")
	for _, step := range passwordChange {
		m = render(t, "a", append(installed(t, m), "--set", step)...)
	}
	if got := string(all[*corev1.Secret](m)[0].Data["passwords"]); got != "new" {
		t.Errorf("the components accept %q, want only the new password", got)
	}
}

func TestUpgradesThatCannotWorkAreRefused(t *testing.T) {
	flags := installed(t, render(t, "a", "--set=auth.password=old"))
	for value, want := range map[string]string{
		"auth.password=new":         "three upgrades",
		passwordChange[1]:           "three upgrades",
		"sentinel.monitor.quorum=3": "use SENTINEL SET",
		"sentinel.replicas=5":       "sentinel.replicas cannot change from 3 to 5",
		"tls.existingSecret=mine":   "tls cannot change from off to on",
		"tls.groupCASecret=ca":      "first upgrade with tls.groupCASecret and tls.optional=true",
		"clusterDomain=other.test":  "clusterDomain cannot change",
	} {
		_, err := helm("template", append([]string{"a", chart, "--set", value}, flags...)...)
		wantError(t, err, want)
	}
}

func TestUpgradeStopsNoSecondPod(t *testing.T) {
	first := render(t, "a")
	for _, c := range []struct{ down, values, refusal string }{
		{"node-0", "image.tag=next", "node-0 is not ready"},
		{"sentinel-1", "image.tag=next", "sentinel-1 is not ready"},
		{"node-1", "node.config.hz=20,node.replicas=5", "node-1 is not ready"},
		{"node-0 node-2", "image.tag=next", "node-0 is not ready"},
		{"", "image.tag=next,node.replicas=5", ""},
		{"node-2 sentinel-2", "image.tag=next", ""},    // The controller begins with these.
		{"node-0 node-1 node-2", "image.tag=next", ""}, // There is nothing to protect.
		{"node-0", "proxy.config.timeout=60,node.replicas=4", ""},
		{"node-0", "image.tag=next,node.updateStrategy=OnDelete", ""},
	} {
		m := slices.Clone(first)
		for _, name := range strings.Fields("node-0 node-1 node-2 sentinel-0 sentinel-1 sentinel-2") {
			meta := first.templates()["a-holdfast-"+name[:len(name)-2]].ObjectMeta
			meta.Name = "a-holdfast-" + name
			m = append(m, podObject(meta, !strings.Contains(c.down, name)))
		}
		_, err := renderChart(chart, "a", append(installed(t, m), "--set="+c.values)...)
		if c.refusal != "" {
			wantError(t, err, c.refusal)
		} else if err != nil {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// Only pods of the first chart mount the ConfigMap. With --reuse-values, the new templates get that chart's defaults.
func TestPodsOfTheFirstChartKeepTheirConfigMap(t *testing.T) {
	const firstChart = "b02a6a6"
	old := checkOut(t, firstChart) + "/conf/helm/holdfast"
	first, err := renderChart(old, "a")
	must(t, err)
	_, err = run("sh", "-ec", `rm -r "$1/templates"; cp -r "$0/templates" "$0/values.schema.json" "$1"`, chart, old)
	must(t, err)
	oldPod := podObject(first.templates()["a-holdfast-node"].ObjectMeta, false)
	oldPod.Name = "a-holdfast-node-0"
	m := first
	for _, pods := range []manifest{{oldPod}, {oldPod}, nil} {
		m, err = renderChart(old, "a", append(installed(t, append(m, pods...)), "--set=node.config.hz=20")...)
		must(t, err)
		if kept := maps.Equal(all[*corev1.ConfigMap](m)[0].Data, all[*corev1.ConfigMap](first)[0].Data); kept != (pods != nil) {
			t.Errorf("with %d pods of the first chart, its files are kept: %t", len(pods), kept)
		}
	}
}

func podObject(meta metav1.ObjectMeta, ready bool) *corev1.Pod {
	object := &corev1.Pod{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}, ObjectMeta: meta}
	if ready {
		object.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	}
	return object
}
