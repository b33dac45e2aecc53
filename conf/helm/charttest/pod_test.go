package charttest

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// A pod is one container. A replacement has the same name, but another container and address.
type pod struct {
	corev1.PodTemplateSpec
	owner     string
	revision  *corev1.PodTemplateSpec // of its StatefulSet
	container string
	ip        netip.Addr
	stopped   chan error // nil until the pod is deleted; receives the outcome
}

func (p *pod) address(portName string) string {
	for _, port := range p.Spec.Containers[0].Ports {
		if port.Name == portName {
			return fmt.Sprintf("%s:%d", p.ip, port.ContainerPort)
		}
	}
	panic(p.Name + " has no port " + portName)
}

// ready runs both probes once. The tests poll faster than a kubelet, which exposes a pod that is ready too early.
func (p *pod) ready() error {
	container := p.Spec.Containers[0]
	for _, probe := range []*corev1.Probe{container.ReadinessProbe, container.LivenessProbe} {
		client := http.Client{Timeout: time.Duration(probe.TimeoutSeconds) * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
		reply, err := client.Get("http://" + p.address(probe.HTTPGet.Port.StrVal) + probe.HTTPGet.Path)
		if err != nil {
			return fmt.Errorf("%s: %w", p.Name, err)
		}
		body, _ := io.ReadAll(reply.Body)
		reply.Body.Close()
		if reply.StatusCode != http.StatusOK {
			return fmt.Errorf("%s%s: %s: %s", p.Name, probe.HTTPGet.Path, reply.Status, body)
		}
	}
	return nil
}

func (p *pod) running() bool {
	state, _ := run("docker", "inspect", "--format={{.State.Running}}", p.container)
	return state == "true"
}

// terminate runs the preStop hook, sends SIGTERM, and SIGKILL after the grace period. It does not wait.
func (p *pod) terminate() {
	p.stopped = make(chan error, 1)
	if !p.running() {
		p.stopped <- nil
		return
	}
	go func() {
		deadline := time.Now().Add(time.Duration(*p.Spec.TerminationGracePeriodSeconds) * time.Second)
		if hooks := p.Spec.Containers[0].Lifecycle; hooks != nil {
			// The kubelet expands no variables here, and ignores a failure.
			run("docker", append([]string{"exec", p.container}, hooks.PreStop.Exec.Command...)...)
		}
		_, err := run("docker", "stop", "-t", fmt.Sprint(max(2, int(time.Until(deadline).Seconds()))), p.container)
		if err == nil {
			err = p.wait()
		}
		p.stopped <- err
	}()
}

// wait waits for the container to exit, and returns an error unless it has succeeded.
func (p *pod) wait() error {
	status, err := run("docker", "wait", p.container)
	if err == nil && status != "0" {
		return fmt.Errorf("%s exited with status %s", p.Name, status)
	}
	return err
}

// start runs a pod. The manifest provides its Services, ConfigMaps and Secrets.
func (c *cluster) start(m manifest, p *pod) {
	p.ip = c.allocateIP()
	p.container = fmt.Sprintf("%s-%s-%s", c.name, p.Name, p.ip)
	container := p.Spec.Containers[0]
	args := []string{
		"run", "--detach", "--name", p.container, "--label", c.name, "--hostname", p.Name,
		"--network", c.name, "--ip", p.ip.String(), "--dns=127.0.0.1", "--dns-search=.",
		"--read-only", "--cap-drop=ALL", "--security-opt=no-new-privileges",
		"--group-add", fmt.Sprint(*p.Spec.SecurityContext.FSGroup),
		"--memory", fmt.Sprint(container.Resources.Limits.Memory().Value()),
	}
	for _, name := range dnsNames(m, p) {
		args = append(args, "--network-alias", name)
	}
	for _, mount := range container.VolumeMounts {
		args = append(args, fmt.Sprintf("--mount=type=bind,src=%s,dst=%s,readonly=%t", c.volume(m, p, mount.Name), mount.MountPath, mount.ReadOnly))
	}
	variables := []string{"$$", "$"}
	for _, env := range container.Env {
		if from := env.ValueFrom; from != nil && from.SecretKeyRef != nil {
			env.Value = string(named[*corev1.Secret](c.t, m, from.SecretKeyRef.Name).Data[from.SecretKeyRef.Key])
		} else if from != nil {
			env.Value = p.field(from.FieldRef)
		}
		args = append(args, "--env", env.Name+"="+env.Value)
		variables = append(variables, "$("+env.Name+")", env.Value)
	}
	args = append(args, c.image(container.Image))
	for _, arg := range container.Args {
		args = append(args, strings.NewReplacer(variables...).Replace(arg))
	}
	c.docker(args...)
}

// field is the downward API.
func (p *pod) field(ref *corev1.ObjectFieldSelector) string {
	kind, key, _ := strings.Cut(strings.TrimSuffix(ref.FieldPath, "']"), "['")
	return map[string]string{"metadata.name": p.Name, "metadata.labels": p.Labels[key], "metadata.annotations": p.Annotations[key]}[kind]
}

// dnsNames returns the names that lead to a pod from its start. A Service's name resolves directly to its pods,
// even to those that are not ready: Docker cannot add a name later.
func dnsNames(m manifest, p *pod) (names []string) {
	for _, service := range all[*corev1.Service](m) {
		if !selects(service.Spec.Selector, p.Labels) {
			continue
		}
		name := service.Name + "." + service.Namespace + ".svc.cluster.local"
		names = append(names, name)
		if service.Name == p.Spec.Subdomain && service.Spec.ClusterIP == corev1.ClusterIPNone && service.Spec.PublishNotReadyAddresses {
			names = append(names, p.Name+"."+name)
		}
	}
	return names
}

// volume returns the directory of a pod's volume. It belongs to root and the pod's fsGroup. Only a claim's directory
// is used again by a later pod.
func (c *cluster) volume(m manifest, p *pod, name string) string {
	i := slices.IndexFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == name })
	if i < 0 {
		c.t.Fatalf("%s has no volume %s", p.Name, name)
	}
	volume, dir := p.Spec.Volumes[i], filepath.Join(c.dir, p.container, name)
	if claim := volume.PersistentVolumeClaim; claim != nil {
		dir = filepath.Join(c.dir, claim.ClaimName)
	}
	must(c.t, os.MkdirAll(dir, 0o755))
	must(c.t, os.Chown(dir, 0, int(*p.Spec.SecurityContext.FSGroup)))
	must(c.t, os.Chmod(dir, 0o775|os.ModeSetgid))
	if volume.Projected != nil {
		c.project(m, p, volume.Projected, dir)
	}
	return dir
}

func (c *cluster) project(m manifest, p *pod, volume *corev1.ProjectedVolumeSource, dir string) {
	write := func(name string, data []byte) {
		file := filepath.Join(dir, name)
		must(c.t, os.MkdirAll(filepath.Dir(file), 0o755))
		must(c.t, os.WriteFile(file+".new", data, os.FileMode(*volume.DefaultMode)))
		must(c.t, os.Rename(file+".new", file))
	}
	for _, source := range volume.Sources {
		if source.DownwardAPI != nil {
			for _, item := range source.DownwardAPI.Items {
				write(item.Path, []byte(p.field(item.FieldRef)))
			}
			continue
		}
		if source.ConfigMap != nil {
			for name, text := range named[*corev1.ConfigMap](c.t, m, source.ConfigMap.Name).Data {
				write(name, []byte(text))
			}
			continue
		}
		for _, item := range source.Secret.Items {
			write(item.Path, named[*corev1.Secret](c.t, m, source.Secret.Name).Data[item.Key])
		}
	}
}
