package charttest

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// A release keeps its pods in line with its manifest, as the controllers of Kubernetes do.
type release struct {
	cluster  *cluster
	name     string
	chart    string
	flags    []string
	service  string                             // the Service that the load uses, if not the usual one
	noLookup bool                               // render with "helm template", as Argo CD does
	current  map[string]*corev1.PodTemplateSpec // each StatefulSet's revision before its update
	existing manifest                           // objects that the user has created
	manifest manifest
	pods     []*pod // oldest first
	serial   int    // for the names of pods outside a StatefulSet
	endpoint atomic.Pointer[endpoint]
}

// An endpoint is where the Service sends a new connection.
type endpoint struct {
	address, password string
	tls               bool
}

// install starts a release, and waits until it is ready. Nothing here translates ports, so the Service has the
// proxies' port.
func (c *cluster) install(name, values string, existing ...runtime.Object) *release {
	return (&release{cluster: c, chart: chart, name: name, existing: existing}).install(values)
}

func (r *release) install(values string) *release {
	r.flags, r.current = []string{"--set=service.port=6380,auth.password=old"}, map[string]*corev1.PodTemplateSpec{}
	r.upgrade(values)
	return r
}

// upgrade works like "helm upgrade --reset-then-reuse-values --wait --set values".
func (r *release) upgrade(values string) {
	r.apply(values)
	eventually(r.cluster.t, r.reconcile)
}

func (r *release) apply(values string) { must(r.cluster.t, r.try(values)) }

// try changes the objects, but no pod, unless the chart or its hook refuses.
func (r *release) try(values string) error {
	r.cluster.t.Logf("release %s: %s", r.name, values)
	flags := append(slices.Clone(r.flags), "--set="+values)
	var api []string
	if r.manifest != nil && !r.noLookup {
		api = installed(r.cluster.t, r.objects())
	}
	m, err := renderChart(r.chart, r.name, slices.Concat(flags, api)...)
	if err != nil {
		return err
	}
	for _, job := range all[*batchv1.Job](m) {
		// Argo CD runs this hook at the installation too.
		if job.Annotations["helm.sh/hook"] == "pre-upgrade" && (r.manifest != nil || r.noLookup) {
			if _, err := r.runPod(job.Name, job.Spec.Template); err != nil {
				return err
			}
		}
	}
	r.flags = flags
	r.store(m)
	return nil
}

// store replaces the objects, as an upgrade or a rollback does. The kubelet then updates the files of existing pods.
func (r *release) store(m manifest) {
	t := r.cluster.t
	for _, old := range all[*appsv1.StatefulSet](r.manifest) {
		if a, b := old.Spec, named[*appsv1.StatefulSet](t, m, old.Name).Spec; a.PodManagementPolicy != b.PodManagementPolicy ||
			a.ServiceName != b.ServiceName || !reflect.DeepEqual(a.Selector, b.Selector) || !reflect.DeepEqual(a.VolumeClaimTemplates, b.VolumeClaimTemplates) {
			t.Fatalf("an immutable field of %s has changed", old.Name)
		}
	}
	for _, old := range all[*appsv1.Deployment](r.manifest) {
		if !reflect.DeepEqual(old.Spec.Selector, named[*appsv1.Deployment](t, m, old.Name).Spec.Selector) {
			t.Fatalf("the selector of %s has changed", old.Name)
		}
	}
	r.manifest = slices.Concat(m, kept(r.manifest), r.existing) // named finds the first
	for _, p := range r.pods {
		r.cluster.volume(r.manifest, p, "config")
	}
}

// kept returns the objects that Helm never deletes.
func kept(m manifest) manifest {
	return slices.DeleteFunc(slices.Clone(m), func(o runtime.Object) bool {
		return o.(metav1.Object).GetAnnotations()["helm.sh/resource-policy"] != "keep"
	})
}

// objects returns what the API server has, with the state of the pods. Of two objects with one name, the last counts.
func (r *release) objects() manifest {
	m := slices.Clone(r.manifest)
	slices.Reverse(m)
	m = slices.DeleteFunc(m, func(o runtime.Object) bool { return o.GetObjectKind().GroupVersionKind().Empty() })
	for _, p := range r.pods {
		m = append(m, podObject(p.ObjectMeta, p.stopped == nil && p.ready() == nil))
	}
	return m
}

// reconcile takes the next step for every workload, so they all roll at the same time. It returns what it waits for.
func (r *release) reconcile() error {
	r.pods = slices.DeleteFunc(r.pods, func(p *pod) bool {
		select {
		case err := <-p.stopped:
			must(r.cluster.t, err)
			return true
		default:
			return false
		}
	})
	d := all[*appsv1.Deployment](r.manifest)[0]
	pending := r.reconcileProxies(d.Name, int(*d.Spec.Replicas))
	for _, set := range all[*appsv1.DaemonSet](r.manifest) {
		pending = errors.Join(pending, r.reconcileProxies(set.Name, 1)) // There is one worker.
	}
	for _, set := range all[*appsv1.StatefulSet](r.manifest) {
		pending = errors.Join(pending, r.reconcileSet(set))
	}
	return pending
}

// reconcileSet follows the controller of Kubernetes 1.33 to 1.35 for the Parallel policy. It creates missing pods and
// deletes surplus ones all at once. Then it walks down from the highest ordinal, and deletes the first outdated pod,
// unless it meets an unavailable one before: it never looks at lower ordinals. This is its behavior without the
// feature gate MaxUnavailableStatefulSet, which is on by default only in 1.35.0 to 1.35.3.
func (r *release) reconcileSet(set *appsv1.StatefulSet) (pending error) {
	update, rolling := &set.Spec.Template, set.Spec.UpdateStrategy.Type == appsv1.RollingUpdateStatefulSetStrategyType
	surplus := r.podsOf(set.Name)
	var atCurrent int32
	for _, p := range surplus {
		if p.stopped == nil && reflect.DeepEqual(p.revision, r.current[set.Name]) {
			atCurrent++
		}
	}
	var outdated *pod
	var unavailable, above error
	for ordinal := *set.Spec.Replicas - 1; ordinal >= 0; ordinal-- {
		i := slices.IndexFunc(surplus, func(p *pod) bool { return p.Name == fmt.Sprintf("%s-%d", set.Name, ordinal) })
		if i < 0 {
			revision := update
			if rolling && set.Spec.UpdateStrategy.RollingUpdate == nil && ordinal < atCurrent {
				revision = r.current[set.Name]
			}
			unavailable = r.create(r.statefulPod(set, revision, ordinal))
			continue
		}
		p := surplus[i]
		surplus = slices.Delete(surplus, i, i+1)
		if p.stopped != nil {
			unavailable = r.delete(p)
			continue
		}
		if outdated == nil && !reflect.DeepEqual(p.revision, update) {
			outdated, above = p, unavailable
		}
		unavailable = cmp.Or(unavailable, p.ready())
	}
	for _, p := range surplus {
		pending = r.delete(p)
	}
	switch {
	case outdated == nil && unavailable == nil:
		r.current[set.Name] = update
	case outdated != nil && rolling && above == nil:
		return r.delete(outdated)
	}
	return cmp.Or(pending, unavailable)
}

func (r *release) statefulPod(set *appsv1.StatefulSet, revision *corev1.PodTemplateSpec, ordinal int32) *pod {
	p := &pod{PodTemplateSpec: *revision.DeepCopy(), owner: set.Name, revision: revision}
	p.Name, p.Spec.Subdomain = fmt.Sprintf("%s-%d", set.Name, ordinal), set.Spec.ServiceName
	if r.cluster.zones {
		p.Labels[corev1.LabelTopologyZone] = fmt.Sprint("zone-", ordinal%3)
	}
	for _, claim := range set.Spec.VolumeClaimTemplates {
		volume := corev1.Volume{Name: claim.Name}
		volume.PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name + "-" + p.Name}
		p.Spec.Volumes = append(p.Spec.Volumes, volume)
	}
	return p
}

// reconcileProxies adds a new pod, and deletes the oldest when all are ready. The endpoint leads to the newest.
func (r *release) reconcileProxies(owner string, replicas int) error {
	pods := r.podsOf(owner)
	if len(pods) < replicas {
		return r.create(r.newPod(owner))
	}
	for _, p := range pods {
		if err := p.ready(); err != nil {
			return err
		}
	}
	oldest, newest := pods[0], pods[len(pods)-1]
	service := named[*corev1.Service](r.cluster.t, r.manifest, cmp.Or(r.service, r.name+"-holdfast")).Spec
	port := service.Ports[0]
	if selects(service.Selector, newest.Labels) &&
		slices.ContainsFunc(newest.Spec.Containers[0].Ports, func(p corev1.ContainerPort) bool { return p.Name == port.TargetPort.StrVal }) {
		r.endpoint.Store(&endpoint{address: newest.address(port.TargetPort.StrVal), password: password(r.manifest), tls: port.TargetPort.StrVal == "tls"})
	}
	switch want := r.manifest.templates()[owner]; {
	case len(pods) > replicas:
		return r.delete(oldest)
	case !reflect.DeepEqual(oldest.Annotations, want.Annotations) || !reflect.DeepEqual(oldest.Spec, want.Spec):
		return r.create(r.newPod(owner))
	}
	return nil
}

func (r *release) podsOf(owner string) []*pod {
	return slices.DeleteFunc(slices.Clone(r.pods), func(p *pod) bool { return p.owner != owner })
}

func (r *release) newPod(owner string) *pod {
	r.serial++
	p := &pod{PodTemplateSpec: r.manifest.templates()[owner], owner: owner}
	p.Name = fmt.Sprintf("%s-%d", owner, r.serial)
	return p
}

func (r *release) create(p *pod) (pending error) {
	r.cluster.start(r.manifest, p)
	r.pods = append(r.pods, p)
	return fmt.Errorf("%s is starting", p.Name)
}

func (r *release) delete(p *pod) (pending error) {
	if p.stopped == nil {
		p.terminate()
	}
	return fmt.Errorf("%s is stopping", p.Name)
}

// runJob runs the pod of "helm test" or of a backup to its end, and returns its output.
func (r *release) runJob(component string) string {
	name := r.name + "-holdfast-" + component
	out, err := r.runPod(name, r.manifest.templates()[name])
	must(r.cluster.t, err)
	return out
}

// runPod runs the containers of a job's pod one after the other.
func (r *release) runPod(name string, template corev1.PodTemplateSpec) (out string, err error) {
	for _, container := range template.Spec.Containers {
		p := &pod{PodTemplateSpec: template}
		p.Name, p.Spec.Containers = name, []corev1.Container{container}
		r.filter("-I", r.cluster.lastIP.Next())
		r.cluster.start(r.manifest, p)
		time.Sleep(r.cluster.policyDelay)
		r.filter("-D", p.ip)
		err = p.wait()
		if out += logs(p.container); err != nil {
			return "", fmt.Errorf("%w: %s", err, out)
		}
	}
	return out, nil
}

// filter inserts or deletes the rule with which a network policy rejects a pod that it does not know yet.
func (r *release) filter(action string, ip netip.Addr) {
	for _, p := range r.pods {
		if r.cluster.policyDelay > 0 {
			pid := r.cluster.docker("inspect", "--format={{.State.Pid}}", p.container)
			_, err := run("nsenter", "-n", "-t", pid, "iptables", action, "INPUT", "-s", ip.String(), "-j", "REJECT")
			must(r.cluster.t, err)
		}
	}
}

// pod returns the oldest pod whose name begins with, for example, "node-0" or "proxy".
func (r *release) pod(name string) *pod {
	return r.pods[slices.IndexFunc(r.pods, func(p *pod) bool { return strings.HasPrefix(p.Name, r.name+"-holdfast-"+name) })]
}

// cli sends a command from inside the named pod to one of its ports.
func (r *release) cli(podName, port, command string) (string, error) {
	args := []string{"exec", r.pod(podName).container, "/holdfast", "cli", "--password-file=/etc/holdfast/auth/passwords", "-p", port}
	return run("docker", append(args, strings.Fields(command)...)...)
}
