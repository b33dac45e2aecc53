package charttest

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// installed serves a manifest from a mock of the Kubernetes API, and returns the flags with which the chart's
// lookups find it.
func installed(t *testing.T, m manifest) []string {
	t.Setenv("KUBECACHEDIR", t.TempDir())
	groups := new(metav1.APIGroupList)
	replies := map[string]any{
		"/version": map[string]string{"major": "1", "minor": "34", "gitVersion": "v1.34.0"},
		"/api":     metav1.APIVersions{Versions: []string{"v1"}},
		"/apis":    groups,
	}
	for _, object := range m {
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
		replies[path.Join(base, "namespaces", namespace, plural.Resource, object.(metav1.Object).GetName())] = object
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
		"clusterDomain=other.test":  "clusterDomain cannot change",
	} {
		_, err := helm("template", append([]string{"a", chart, "--set", value}, flags...)...)
		wantError(t, err, want)
	}
}
