package charttest

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
	pods := map[string]any{"apiVersion": "v1", "kind": "PodList", "items": all[*corev1.Pod](m)}
	replies["/api/v1/namespaces/"+namespace+"/pods"] = pods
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
			replies[path.Join(base, "namespaces", namespace, plural.Resource, object.(metav1.Object).GetName())] = object
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reply, found := replies[r.URL.Path]
		if !found {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(reply)
	}))
	t.Cleanup(server.Close)
	return []string{"--kube-apiserver", server.URL, "--dry-run=server", "--is-upgrade", "--disable-openapi-validation"}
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
