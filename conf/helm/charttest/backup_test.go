package charttest

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
)

const (
	s3URL = "s3://bucket/prefix?endpoint=https://s3.example.com&region=eu"
	s3    = "backup.url=" + s3URL + ",backup.existingSecret=keys"

	// withoutNewValues leaves the values that --reuse-values takes from the previous chart.
	withoutNewValues = "backup.url=null,backup.existingSecret=null,backup.useRole=null,backup.serviceAccountName=null,backup.caSecret=null," +
		"backup.interval=null,backup.snapshotInterval=null,backup.retention=null,backup.verify=null,backup.resources=null,backup.restore=null," +
		"backup.recipients=null,backup.identitySecret=null,source=null,networkPolicy.otherSite=null," +
		"global=null,extraObjects=null,serviceAccount=null,upgrade=null,auth.users=null,tls.groupCASecret=null,tls.optional=null,tls.extraNames=null," +
		"service.tlsPort=null,service.labels=null,node.updateStrategy=null,node.readinessProbe=null,node.extraContainers=null"
)

func TestValuesOfAnEarlierChartSuffice(t *testing.T) {
	for _, values := range []string{"--set=auth.password=x", "--set=auth.password=x," + s3} {
		if !reflect.DeepEqual(render(t, "a", "--set="+withoutNewValues, values), render(t, "a", values)) {
			t.Errorf("%s: the templates' defaults differ from values.yaml", values)
		}
	}
}

func TestEarlierImagesGetNoBackupDirective(t *testing.T) {
	text := render(t, "a", everything, "--set=backup.url=").file("node.toml")
	if strings.Contains(text, "backup") {
		t.Errorf("without backup.url, node.toml is:\n%s", text)
	}
}

func TestOnlyThreeComponentsReachTheStore(t *testing.T) {
	m := render(t, "a", everything, "--set=backup.restore={--to=latest}")
	node := m.templates()["a-holdfast-node"].Spec
	for name, template := range m.templates() {
		spec, c := template.Spec, template.Spec.Containers[0]
		isJob := c.Name == "verify" || c.Name == "restore"
		want := isJob || c.Name == "node"
		hasCA := slices.ContainsFunc(spec.Volumes[0].Projected.Sources, func(s corev1.VolumeProjection) bool { return s.Secret != nil && s.Secret.Name == "ca" })
		if (len(c.EnvFrom) > 0) != want || (spec.ServiceAccountName == "backup") != want || hasCA != want || (variable(c, "SSL_CERT_DIR") != "") != want {
			t.Errorf("%s: has the keys, the account and the CA, want %t: %+v", name, want, spec)
		}
		hasTemp := slices.ContainsFunc(c.VolumeMounts, func(v corev1.VolumeMount) bool { return v.MountPath == variable(c, "TMPDIR") && !v.ReadOnly })
		if isJob && !(hasTemp && restricted(spec) && reflect.DeepEqual(c.Resources, node.Containers[0].Resources)) {
			t.Errorf("%s lacks a writable TMPDIR or a node's memory, or has privileges: %+v", name, spec)
		}
		if variable(c, "HOLDFAST_BACKUP_CREDENTIALS") != "" {
			t.Errorf("%s uses a role that nobody has asked for", name)
		}
	}
	if types := all[*networkingv1.NetworkPolicy](m)[0].Spec.PolicyTypes; slices.Contains(types, networkingv1.PolicyTypeEgress) {
		t.Error("the network policy cuts the pods off from the store")
	}
}

func TestOnlyJobsGetThePrivateKey(t *testing.T) {
	public := "age1" + strings.Repeat("q", 58)
	for _, secret := range []string{"", "private"} {
		m := render(t, "a", "--set=auth.password=x,"+s3, "--set=backup.restore={--to=latest}", "--set=backup.recipients={"+public+"}", "--set=backup.identitySecret="+secret)
		if text := m.file("node.toml"); !strings.Contains(text, `backup-recipients = "`+public) {
			t.Errorf("node.toml is:\n%s", text)
		}
		for name, template := range m.templates() {
			c := template.Spec.Containers[0]
			want := secret != "" && (c.Name == "verify" || c.Name == "restore")
			mounted := slices.ContainsFunc(template.Spec.Volumes[0].Projected.Sources, func(s corev1.VolumeProjection) bool { return s.Secret != nil && s.Secret.Name == secret })
			if mounted != want || (variable(c, "HOLDFAST_BACKUP_IDENTITY") != "") != want || slices.Contains(c.Args, "--quick") != (c.Name == "verify" && !want) {
				t.Errorf("%s with the Secret %q: %+v", name, secret, template.Spec)
			}
		}
	}
	_, err := helm("template", "a", chart, "--set="+s3+",backup.recipients={AGE-SECRET-KEY-1}")
	wantError(t, err, "takes public keys")
}

func variable(c corev1.Container, name string) string {
	if i := slices.IndexFunc(c.Env, func(v corev1.EnvVar) bool { return v.Name == name }); i >= 0 {
		return c.Env[i].Value
	}
	return ""
}

func TestUpgradeRefusesARestore(t *testing.T) {
	_, err := helm("template", "a", chart, "--is-upgrade", "--set="+s3+",backup.restore={--to=latest}")
	wantError(t, err, "only for helm template")
}

// documentedRestores returns the flags with which docs/kubernetes.md renders its restores.
func documentedRestores(t *testing.T) (flags []string) {
	page, err := os.ReadFile(root + "/docs/kubernetes.md")
	must(t, err)
	for _, m := range regexp.MustCompile(`(?m)^restore '(.*)'`).FindAllSubmatch(page, -1) {
		flags = append(flags, "--set-json=backup.restore="+string(m[1]))
	}
	if len(flags) == 0 {
		t.Fatal("the manual has no restore")
	}
	return flags
}

// With --help the program parses its flags, and then neither reads a file nor connects.
func TestProgramKnowsTheArgumentsOfTheJobs(t *testing.T) {
	program := buildProgram(t, t.TempDir())
	for _, restore := range documentedRestores(t) {
		templates := render(t, "a", everything, restore).templates()
		for _, job := range []string{"verify", "restore"} {
			args := templates["a-holdfast-"+job].Spec.Containers[0].Args
			if help, err := run(program, append(args, "--help")...); err != nil || !strings.Contains(help, "holdfast backup "+job) {
				t.Errorf("%q: %v\n%s", args, err, help)
			}
		}
	}
}
