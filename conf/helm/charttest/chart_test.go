package charttest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"
)

const everything = "--values=testdata/everything.yaml"

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want one with %q", err, text)
	}
}

func TestLintAndDecode(t *testing.T) {
	for values, objects := range map[string]int{"--set=": 15, everything: 22, "--values=testdata/minimal.yaml": 11} {
		_, err := helm("lint", "--strict", chart, values)
		must(t, err)
		m := render(t, "a", values)
		if len(m) != objects {
			t.Errorf("%s: %d objects, want %d", values, len(m), objects)
		}
		for name, template := range m.templates() {
			if !restricted(template.Spec) {
				t.Errorf("%s: %s has privileges or a fixed user", values, name)
			}
		}
	}
}

func restricted(spec corev1.PodSpec) bool {
	p, c := spec.SecurityContext, spec.Containers[0].SecurityContext
	return *p.RunAsNonRoot && p.RunAsUser == nil && p.SeccompProfile.Type == corev1.SeccompProfileTypeRuntimeDefault &&
		!*c.AllowPrivilegeEscalation && *c.ReadOnlyRootFilesystem && slices.Contains(c.Capabilities.Drop, "ALL") &&
		!*spec.AutomountServiceAccountToken
}

func TestDecodingIsStrict(t *testing.T) {
	text, err := helm("template", "a", chart, "--set=securityContext.readonlyRootFilesystem=true")
	must(t, err)
	_, err = decode(text)
	wantError(t, err, "unknown field")
}

func TestAppVersionIsHoldfasts(t *testing.T) {
	version := all[*corev1.Service](render(t, "a"))[0].Labels["app.kubernetes.io/version"]
	source, err := os.ReadFile(root + "/conf/version.go")
	must(t, err)
	if !strings.Contains(string(source), fmt.Sprintf("const Version = %q", version)) {
		t.Errorf("appVersion %s in Chart.yaml differs from conf.Version", version)
	}
}

func TestBadValuesAreRefused(t *testing.T) {
	for value, want := range map[string]string{
		"image.repository=":                        "set image.repository",
		"node.replica=4":                           "replica",
		"node.replicas=1":                          "replicas",
		"sentinel.replicas=4":                      "replicas",
		"node.config.port=7000":                    "node.config.port is set by the chart",
		"proxy.config.password=x":                  "proxy.config.password is set by the chart",
		"node.resources.limits.memory=1GB":         "such as 512Mi",
		"backup.schedule=@daily":                   "set backup.existingClaim",
		"backup.url=s3://b":                        "needs keys",
		"backup.url=/backup":                       "url",
		"backup.url=s3://key:secret@b":             "url",
		"backup.url=file:///backup":                "mount a ReadWriteMany volume",
		"backup.retention=7":                       "retention",
		"backup.restore={--to=latest}":             "needs backup.url",
		s3 + ",backup.useRole=true":                "cannot be combined",
		s3 + ",node.config.backup-url=s3://other":  "is set by the chart",
		"tls.optional=true":                        "needs tls.groupCASecret",
		"tls.groupCASecret=a,tls.existingSecret=b": "cannot be combined",
		"tls.groupCASecret=a,service.port=6381":    "service.tlsPort is the same",
		"auth.users.app.rules=+get":                "existingSecret",
		"auth.users.default.rules=+get,auth.users.default.existingSecret=a": "default",
		"proxy.config.load-balanced=true":                                   "use proxy.loadBalanced",
		"proxy.loadBalanced=true,proxy.replicas=1":                          "raise proxy.replicas",
		"proxy.loadBalanced=true,service.internalTrafficPolicy=Local":       "cannot be combined",
		"localProxy.loadBalanced=true":                                      "loadBalanced",
		"mesh=istio":                                                        "istio-ambient",
		"node.livenessProbe.period=1":                                       "period",
		"metrics.podMonitor=true":                                           "networkPolicy.monitoring",
		"metrics.rules=true":                                                "set metrics.podMonitor",
		"auth.password=x,auth.existingSecret=y":                             "cannot be combined",
		"fullnameOverride=" + strings.Repeat("a", 44):                       "at most 43",
	} {
		_, err := helm("template", "a", chart, "--set", value)
		wantError(t, err, want)
	}
}

func TestDirectives(t *testing.T) {
	for _, c := range []struct{ flag, file, line string }{
		{"--set=node.resources.limits.memory=2.5Gi", "node.toml", "maxmemory = 1610612736"},
		{"--set-json=node.resources.limits.memory=2000000000", "node.toml", "maxmemory = 1200000000"},
		{"--set=node.config.maxmemory=0", "node.toml", "maxmemory = 0"},
		{"--set=node.config.appendonly=false", "node.toml", "appendonly = false"},
		{"--set=sentinel.replicas=5", "sentinel.toml", "quorum = 3"},
		{"--set=sentinel.replicas=5,node.replicas=5", "sentinel.toml", "write-acks = 2"},
		{"--set=sentinel.replicas=5,node.replicas=5,sentinel.monitor.write-acks=0", "sentinel.toml", "write-acks = 0"},
		{"--set=" + s3, "node.toml", `backup-url = "` + s3URL + `"`},
		{"--set=" + s3 + ",backup.retention=4w,backup.snapshotInterval=1d,backup.verify.maxAge=2d", "node.toml", `backup-retention = "4w"`},
		{"--set=" + s3 + ",backup.retention=0", "node.toml", `backup-retention = "0"`},
		{"--set=backup.url=s3://b,backup.useRole=true", "node.toml", `backup-credentials = "instance"`},
		{everything, "node.toml", `backup-snapshot-interval = "6h"`},
		{everything, "proxy.toml", "maxclients = 2000000"},
	} {
		text := render(t, "a", c.flag).file(c.file)
		if !slices.Contains(strings.Split(text, "\n"), c.line) {
			t.Errorf("%s: %s lacks %q:\n%s", c.flag, c.file, c.line, text)
		}
	}
}

// The pods of 0.5.0 take their default from a comment.
func TestReadsAreFreshUnlessTheUserChooses(t *testing.T) {
	const freshDefault = `# holdfast: consistency defaults to "fresh"`
	for value, want := range map[string][]string{
		"":                                 {freshDefault},
		"proxy.config=null":                {freshDefault},
		"proxy.config.read-policy=null":    {freshDefault},
		"proxy.config.read-policy=master":  {`read-policy = "master"`, freshDefault},
		"proxy.config.consistency=session": {`consistency = "session"`, freshDefault},
	} {
		text := render(t, "a", "--set="+value).file("proxy.toml")
		if got := regexp.MustCompile(`.*(consistency|read-policy).*`).FindAllString(text, -1); !slices.Equal(got, want) {
			t.Errorf("%q: proxy.toml has %q, want %q", value, got, want)
		}
	}
}

func TestChangesRestartOnlyTheirPods(t *testing.T) {
	before := render(t, "a").templates()
	for value, want := range map[string]string{
		"node.replicas=5,proxy.replicas=3":                      "",
		"node.replicas=2":                                       "sentinel",
		"node.config.hz=20":                                     "node",
		"backup.existingSecret=keys,backup.retention=1h":        "",
		s3 + ",backup.caSecret=ca,backup.verify.schedule=":      "node",
		"sentinel.raft.timeout=1s":                              "sentinel",
		"proxy.config.timeout=60":                               "proxy",
		"auth.users.a.rules=+get,auth.users.a.existingSecret=b": "node",
		"proxy.loadBalanced=true":                               "",
		"proxy.loadBalanced=false":                              "proxy",
		"onePerWorker=false":                                    "node sentinel",
		"mesh=istio-ambient,upgrade.checkPods=false":            "",
		"auth.alternatePassword=new":                            "node proxy sentinel",
	} {
		var changed []string
		for name, template := range render(t, "a", "--set", value).templates() {
			if name != "a-holdfast-check" && !reflect.DeepEqual(template, before[name]) {
				changed = append(changed, template.Spec.Containers[0].Name)
			}
		}
		slices.Sort(changed)
		if got := strings.Join(changed, " "); got != want {
			t.Errorf("%s restarts %q, want %q", value, got, want)
		}
	}
}

func TestValuesReachTheirFields(t *testing.T) {
	m := render(t, "a", everything, "--set=image.repository=quay.io/shop/holdfast,backup.restore={--to=latest}")
	for name, template := range m.templates() {
		spec := template.Spec
		if spec.Containers[0].Image != "mirror.test:5000/shop/holdfast:0.6.0" || len(spec.ImagePullSecrets) != 2 || (spec.ServiceAccountName == "") != (name == "a-holdfast-check") {
			t.Errorf("%s lacks the registry, a pull secret or the account: %+v", name, spec)
		}
	}
	set := named[*appsv1.StatefulSet](t, m, "a-holdfast-node").Spec
	pod, claim, service := set.Template.Spec, set.VolumeClaimTemplates[0], named[*corev1.Service](t, m, "a-holdfast")
	node := pod.Containers[0]
	got := fmt.Sprintln(pod.Containers[1].Name, pod.InitContainers[0].Name, node.ReadinessProbe.PeriodSeconds, node.ReadinessProbe.TimeoutSeconds,
		node.StartupProbe.HTTPGet.Path, claim.Labels, claim.Spec.AccessModes, set.PersistentVolumeClaimRetentionPolicy.WhenScaled,
		service.Labels["edge"], service.Spec.Ports[0].NodePort, service.Spec.LoadBalancerSourceRanges,
		named[*corev1.ServiceAccount](t, m, "a-holdfast").Annotations, named[*corev1.ConfigMap](t, m, "a-extra").Data)
	if want := "agent tune 7 2 /livez map[snapshot:daily] [ReadWriteOncePod] Delete public 30001 [192.0.2.0/24] map[role:shop] map[a:b]\n"; got != want {
		t.Errorf("got %swant %s", got, want)
	}
}

func TestRegistryIsNotRepeated(t *testing.T) {
	m := render(t, "a", "--set=global.imageRegistry=mirror.test/shop/,image.repository=mirror.test/shop/holdfast")
	if got := m.templates()["a-holdfast-node"].Spec.Containers[0].Image; got != "mirror.test/shop/holdfast:0.6.0" {
		t.Errorf("the image is %s", got)
	}
}

func TestUserDirectivesJoinDeclaredUsersOutsideAnnotations(t *testing.T) {
	m := render(t, "a", everything, "--set=node.config.user={old on >pa$$word},sentinel.config.user=old on >pa$$word")
	for name, template := range m.templates() {
		hasUser := slices.Contains(template.Spec.Containers[0].Args, "old on >pa$$$$word")
		if hasUser != (name == "a-holdfast-node" || name == "a-holdfast-sentinel" || name == "a-holdfast-check") || strings.Contains(fmt.Sprint(template.Annotations), "old on") {
			t.Errorf("%s has the arguments %q and the annotations %q", name, template.Spec.Containers[0].Args, template.Annotations)
		}
	}
}

func selects(selector, podLabels map[string]string) bool {
	return labels.SelectorFromSet(selector).Matches(labels.Set(podLabels))
}

func TestSelectorsStayInTheirRelease(t *testing.T) {
	a := render(t, "a", everything)
	both := slices.Concat(a, render(t, "b", everything)).templates()
	check := func(selector map[string]string, prefix string) {
		t.Helper()
		for name, template := range both {
			if got := selects(selector, template.Labels); got != strings.HasPrefix(name, prefix) {
				t.Errorf("%v selects %s: %t", selector, name, got)
			}
		}
	}
	for service, pods := range map[string]string{"": "-proxy", "-node": "-node", "-join": "-node", "-sentinel": "-sentinel"} {
		service, pods = "a-holdfast"+service, "a-holdfast"+pods
		check(named[*corev1.Service](t, a, service).Spec.Selector, pods)
		check(named[*policyv1.PodDisruptionBudget](t, a, pods).Spec.Selector.MatchLabels, pods)
	}
	check(named[*corev1.Service](t, a, "a-holdfast-local").Spec.Selector, "a-holdfast-local")
	check(all[*appsv1.DaemonSet](a)[0].Spec.Selector.MatchLabels, "a-holdfast-local")
	policy := all[*networkingv1.NetworkPolicy](a)[0].Spec
	check(policy.PodSelector.MatchLabels, "a-")
	check(policy.Ingress[0].From[0].PodSelector.MatchLabels, "a-")
}

// A rule with an empty list of sources would admit everyone.
func TestOnlyNamedSidecarsReachTheNodes(t *testing.T) {
	without := all[*networkingv1.NetworkPolicy](render(t, "a"))[0].Spec.Ingress
	added := all[*networkingv1.NetworkPolicy](render(t, "a", "--set=networkPolicy.sidecars[0].podSelector.matchLabels.app=cart"))[0].Spec.Ingress[len(without):]
	if len(added) != 1 || len(added[0].Ports) != 2 || added[0].From[0].PodSelector.MatchLabels["app"] != "cart" {
		t.Errorf("the rules for sidecars are %v", added)
	}
}

func TestRulesStayInTheirRelease(t *testing.T) {
	objects := all[*unstructured.Unstructured](render(t, "a", everything))
	rules, err := yaml.Marshal(objects[len(objects)-1].Object["spec"])
	must(t, err)
	metrics := len(regexp.MustCompile(`\bup\b|holdfast_\w+`).FindAll(rules, -1))
	if scoped := strings.Count(string(rules), `{release="shop_a-holdfast"`); scoped == 0 || scoped != metrics {
		t.Errorf("%d of %d selectors name the release:\n%s", scoped, metrics, rules)
	}
	t.Run("promtool", func(t *testing.T) {
		if _, err := exec.LookPath("promtool"); err != nil && !strings.Contains(os.Getenv("HOLDFAST_REQUIRE"), "prometheus") {
			t.Skip("promtool is not installed")
		}
		file := filepath.Join(t.TempDir(), "rules.yml")
		must(t, os.WriteFile(file, rules, 0o600))
		_, err := run("promtool", "check", "rules", file)
		must(t, err)
	})
}
