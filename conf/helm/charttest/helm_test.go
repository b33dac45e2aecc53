package charttest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"sigs.k8s.io/yaml"
)

const (
	chart     = "../holdfast"
	root      = "../../.."
	namespace = "shop"
	released  = "2491d3a1" // the commit of the previous release, and the tag of its image
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run returns a program's standard output. If the program fails, the error contains all its output.
func run(program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", program, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

var helmProgram = sync.OnceValues(func() (string, error) {
	onPath, _ := exec.LookPath("helm")
	if program := cmp.Or(os.Getenv("HOLDFAST_HELM"), onPath); program != "" {
		return program, nil
	}
	return run("go", "tool", "-n", "helm")
})

// helm runs a subcommand with the one required value, and without the user's kubeconfig.
func helm(command string, args ...string) (string, error) {
	program, err := helmProgram()
	if err != nil {
		return "", err
	}
	cache, err := os.MkdirTemp("", "discovery") // The mocks of the API server reuse each other's ports.
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(cache)
	common := []string{"KUBECACHEDIR=" + cache, program, command, "--kubeconfig", os.DevNull, "--namespace", namespace, "--set=image.repository=holdfast"}
	return run("env", append(common, args...)...)
}

// buildProgram puts the holdfast executable into dir, and returns its path.
func buildProgram(t *testing.T, dir string) string {
	program := filepath.Join(dir, "holdfast")
	if prebuilt := os.Getenv("HOLDFAST_TEST_PROGRAM"); prebuilt != "" {
		must(t, os.Symlink(prebuilt, program))
	} else {
		_, err := run("go", "build", "-C", root, "-o", program, "./cmd/holdfast")
		must(t, err)
	}
	return program
}

// checkOut puts the source of a commit into a new directory, and returns its path.
func checkOut(t *testing.T, commit string) string {
	dir := t.TempDir()
	_, err := run("sh", "-c", `git -C "$0" archive "$1" | tar -x -C "$2"`, root, commit, dir)
	must(t, err)
	return dir
}

// buildReleased is like buildProgram for the previous release.
func buildReleased(t *testing.T, dir string) string {
	program := filepath.Join(dir, "holdfast")
	prebuilt := os.Getenv("HOLDFAST_RELEASED")
	if _, err := os.Stat(prebuilt); err == nil {
		must(t, os.Symlink(prebuilt, program))
		return program
	}
	_, err := run("go", "build", "-C", checkOut(t, released), "-trimpath", "-o", program, "./cmd/holdfast")
	must(t, err)
	return program
}

// A manifest is the objects of one release.
type manifest []runtime.Object

func render(t *testing.T, release string, flags ...string) manifest {
	t.Helper()
	m, err := renderChart(chart, release, flags...)
	must(t, err)
	return m
}

func renderChart(chart, release string, flags ...string) (manifest, error) {
	text, err := helm("template", append([]string{release, chart}, flags...)...)
	if err != nil {
		return nil, err
	}
	return decode(text)
}

// decode rejects unknown, duplicate and mistyped fields. The objects of the Prometheus Operator stay untyped.
func decode(text string) (manifest, error) {
	scheme := runtime.NewScheme()
	groups := runtime.NewSchemeBuilder(corev1.AddToScheme, appsv1.AddToScheme, batchv1.AddToScheme, networkingv1.AddToScheme, policyv1.AddToScheme)
	if err := groups.AddToScheme(scheme); err != nil {
		return nil, err
	}
	decoder := serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDeserializer()
	var m manifest
	for document := range strings.SplitSeq(text, "\n---\n") {
		object, _, err := decoder.Decode([]byte(document), nil, nil)
		if strings.Contains(document, "\napiVersion: monitoring.coreos.com/v1\n") {
			object = new(unstructured.Unstructured)
			err = yaml.UnmarshalStrict([]byte(document), object)
		}
		if err != nil {
			return nil, fmt.Errorf("%w in:\n%s", err, document)
		}
		m = append(m, object)
	}
	return m, nil
}

// all returns the objects of one type.
func all[T any](m manifest) (objects []T) {
	for _, object := range m {
		if typed, ok := object.(T); ok {
			objects = append(objects, typed)
		}
	}
	return objects
}

func named[T metav1.Object](t *testing.T, m manifest, name string) (object T) {
	t.Helper()
	for _, object = range all[T](m) {
		if object.GetName() == name {
			return object
		}
	}
	t.Fatalf("no %T is named %s", object, name)
	return object
}

// templates returns the pod templates by the names of their owners.
func (m manifest) templates() map[string]corev1.PodTemplateSpec {
	templates := map[string]corev1.PodTemplateSpec{}
	for _, object := range m {
		switch o := object.(type) {
		case *appsv1.StatefulSet:
			templates[o.Name] = o.Spec.Template
		case *appsv1.Deployment:
			templates[o.Name] = o.Spec.Template
		case *appsv1.DaemonSet:
			templates[o.Name] = o.Spec.Template
		case *batchv1.CronJob:
			templates[o.Name] = o.Spec.JobTemplate.Spec.Template
		case *batchv1.Job:
			templates[o.Name+strings.TrimSuffix(o.GenerateName, "-")] = o.Spec.Template
		case *corev1.Pod:
			templates[o.Name] = corev1.PodTemplateSpec{ObjectMeta: o.ObjectMeta, Spec: o.Spec}
		}
	}
	return templates
}

// file returns the configuration file, such as "node.toml", that a component of release a gets.
func (m manifest) file(name string) string {
	return m.templates()["a-holdfast-"+strings.TrimSuffix(name, ".toml")].Annotations["holdfast/"+name]
}
