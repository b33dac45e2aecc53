package charttest

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// A release keeps its pods in line with its manifest, as the controllers of Kubernetes do.
type release struct {
	cluster  *cluster
	name     string
	flags    []string
	existing manifest // objects that the user has created
	manifest manifest
	pods     []*pod // oldest first
	serial   int    // for the names of pods outside a StatefulSet
	endpoint atomic.Pointer[endpoint]
}

// An endpoint is where the Service sends a new connection.
type endpoint struct{ address, password string }

// install starts a release, and waits until it is ready. Nothing here translates ports, so the Service has the
// proxies' port.
func (c *cluster) install(name, values string, existing ...runtime.Object) *release {
	r := &release{cluster: c, name: name, existing: existing, flags: []string{"--set=service.port=6380,auth.password=old"}}
	r.upgrade(values)
	return r
}

// upgrade works like "helm upgrade --reuse-values --wait --set values".
func (r *release) upgrade(values string) {
	r.apply(values)
	eventually(r.cluster.t, r.reconcile)
}

// apply changes the manifest, but no pod.
func (r *release) apply(values string) {
	r.cluster.t.Logf("release %s: %s", r.name, values)
	r.flags = append(r.flags, "--set="+values)
	r.manifest = append(render(r.cluster.t, r.name, r.flags...), r.existing...)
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
	pending := r.reconcileDeployment(all[*appsv1.Deployment](r.manifest)[0])
	for _, set := range all[*appsv1.StatefulSet](r.manifest) {
		pending = errors.Join(pending, r.reconcileSet(set))
	}
	return pending
}

// reconcileSet follows the Parallel policy: it creates missing pods and deletes surplus ones all at once. It replaces
// outdated pods from the highest ordinal down, and waits only for the updated ones to be ready.
func (r *release) reconcileSet(set *appsv1.StatefulSet) (pending error) {
	surplus := r.podsOf(set.Name)
	for ordinal := *set.Spec.Replicas - 1; ordinal >= 0; ordinal-- {
		want := statefulPod(set, ordinal)
		i := slices.IndexFunc(surplus, func(p *pod) bool { return p.Name == want.Name })
		if i < 0 {
			pending = r.create(want)
			continue
		}
		p := surplus[i]
		surplus = slices.Delete(surplus, i, i+1)
		switch {
		case pending != nil:
		case p.stopped != nil || !reflect.DeepEqual(p.PodTemplateSpec, want.PodTemplateSpec):
			pending = r.delete(p)
		default:
			pending = p.ready()
		}
	}
	for _, p := range surplus {
		pending = r.delete(p)
	}
	return pending
}

func statefulPod(set *appsv1.StatefulSet, ordinal int32) *pod {
	p := &pod{PodTemplateSpec: *set.Spec.Template.DeepCopy(), owner: set.Name}
	p.Name, p.Spec.Subdomain = fmt.Sprintf("%s-%d", set.Name, ordinal), set.Spec.ServiceName
	for _, claim := range set.Spec.VolumeClaimTemplates {
		volume := corev1.Volume{Name: claim.Name}
		volume.PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name + "-" + p.Name}
		p.Spec.Volumes = append(p.Spec.Volumes, volume)
	}
	return p
}

// reconcileDeployment adds a new pod, and deletes the oldest when all are ready. The endpoint leads to the newest.
func (r *release) reconcileDeployment(d *appsv1.Deployment) error {
	pods, replicas := r.podsOf(d.Name), int(*d.Spec.Replicas)
	if len(pods) < replicas {
		return r.create(r.newPod(d.Name))
	}
	for _, p := range pods {
		if err := p.ready(); err != nil {
			return err
		}
	}
	oldest, newest := pods[0], pods[len(pods)-1]
	port := named[*corev1.Service](r.cluster.t, r.manifest, r.name+"-holdfast").Spec.Ports[0]
	r.endpoint.Store(&endpoint{newest.address(port.TargetPort.StrVal), password(r.manifest)})
	switch want := d.Spec.Template; {
	case len(pods) > replicas:
		return r.delete(oldest)
	case !reflect.DeepEqual(oldest.Annotations, want.Annotations) || !reflect.DeepEqual(oldest.Spec, want.Spec):
		return r.create(r.newPod(d.Name))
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
	p := r.newPod(r.name + "-holdfast-" + component)
	r.cluster.start(r.manifest, p)
	must(r.cluster.t, p.wait())
	return logs(p.container)
}

// cli sends a command from inside the named pod, such as "node-0", to one of its ports.
func (r *release) cli(podName, port, command string) (string, error) {
	p := r.pods[slices.IndexFunc(r.pods, func(p *pod) bool { return strings.HasSuffix(p.Name, podName) })]
	args := []string{"exec", p.container, "/holdfast", "cli", "--password-file=/etc/holdfast/auth/passwords", "-p", port}
	return run("docker", append(args, strings.Fields(command)...)...)
}
