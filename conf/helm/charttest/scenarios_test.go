package charttest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestPodsRollWithVolumes(t *testing.T) {
	r := roll(t, "sentinel.monitor.failover-timeout=12345", "image.tag=next,node.config.maxmemory=123456789")
	for _, c := range []struct{ pod, port, command, want string }{
		{"node-0", "6379", "config get maxmemory", "123456789"},
		{"sentinel-0", "26379", "sentinel masters", "failover-timeout\n12345"},
	} {
		if got, err := r.cli(c.pod, c.port, c.command); !strings.Contains(got, c.want) {
			t.Errorf("%s after the upgrade: got %q, %v; want %q", c.command, got, err, c.want)
		}
	}
}

// The delay stands for a large data set: a new node stays empty for longer than a pod takes to restart.
func TestPodsRollWithoutVolumes(t *testing.T) {
	roll(t, "node.persistence.enabled=false,sentinel.persistence.enabled=false,node.config.repl-diskless-sync-delay=10", "image.tag=next")
}

func TestPodsChangePassword(t *testing.T) { roll(t, "proxy.replicas=1", passwordChange...) }

// roll installs a release, and applies upgrades under load. Each must replace all pods.
func roll(t *testing.T, values string, upgrades ...string) *release {
	r := newCluster(t).install("a", values)
	l := startLoad(r)
	for _, values := range upgrades {
		before := slices.Clone(r.pods)
		r.apply(values)
		eventually(t, func() error {
			checkReadyNodesHaveData(r)
			return r.reconcile()
		})
		for _, p := range before {
			if slices.Contains(r.pods, p) {
				t.Errorf("%s was not replaced", p.Name)
			}
		}
	}
	l.verify()
	return r
}

// checkReadyNodesHaveData finds a node that is ready too early, even if pods restart too slowly for that to lose data.
func checkReadyNodesHaveData(r *release) {
	for _, p := range r.podsOf(r.name + "-holdfast-node") {
		if p.ready() != nil {
			continue
		}
		c, err := dial(&endpoint{address: p.address("redis"), password: password(r.manifest)})
		if err != nil {
			continue // The pod has stopped since the probe.
		}
		keys, _ := c.do("DBSIZE")
		c.socket.Close()
		if keys == ":0" {
			r.cluster.t.Fatalf("%s is ready, but empty", p.Name)
		}
	}
}

func TestPodsScale(t *testing.T) {
	r := newCluster(t).install("a", "sentinel.config.forget-nodes-after=10s")
	l := startLoad(r)
	r.upgrade("node.replicas=5")
	promote(r, "node-4")
	// The master and a replica leave together. Then one of them returns with its outdated volume.
	for _, nodes := range []int{3, 4} {
		r.upgrade(fmt.Sprint("node.replicas=", nodes))
		if status := r.runJob("test"); strings.Count(status, "\na-holdfast-node-") != nodes {
			t.Errorf("the status does not list %d nodes: %s", nodes, status)
		}
	}
	kept := r.pod("node-1")
	r.upgrade("node.replicas=3")
	r.upgrade("node.replicas=2")
	if r.pod("node-1") != kept {
		t.Error("scaling replaced a node")
	}
	l.verify()
	if l.disconnects > 0 {
		t.Error("scaling the nodes disconnected the client")
	}
}

func promote(r *release, node string) {
	_, err := r.cli(node, "6379", "config set replica-priority 1")
	must(r.cluster.t, err)
	eventually(r.cluster.t, func() error {
		if role, _ := r.cli(node, "6379", "role"); strings.HasPrefix(role, "master") {
			return nil
		}
		_, err := r.cli("sentinel-0", "26379", "sentinel failover shop_"+r.name+"-holdfast")
		r.runJob("test")
		return errors.Join(fmt.Errorf("%s is not the master", node), err)
	})
}

// All pods of two releases are killed, and each release gets the other's addresses. They have the same password, so
// that does not keep them apart.
func TestPodsOfTwoReleasesSwapAddresses(t *testing.T) {
	c := newCluster(t)
	a, b := c.install("a", "proxy.replicas=1"), c.install("b", "proxy.replicas=1")
	loads := []*load{startLoad(a), startLoad(b)}
	kill := []string{"kill"}
	for _, r := range []*release{b, a} {
		for _, p := range r.pods {
			kill, c.freeIP = append(kill, p.container), append(c.freeIP, p.ip)
		}
		r.pods = nil
		r.endpoint.Store(nil)
	}
	c.docker(kill...)
	eventually(t, func() error { return errors.Join(a.reconcile(), b.reconcile()) })
	for _, l := range loads {
		l.verify()
	}
}

func TestPodsBackUpOverTLS(t *testing.T) {
	c := newCluster(t)
	r := c.install("a", "tls.existingSecret=mine,auth.password=,auth.existingSecret=mine,backup.schedule=@daily,backup.existingClaim=backups", userSecret(t))
	c.policyDelay = 3 * time.Second
	r.runJob("test")
	typeDocumentedCommands(r)
	if _, err := r.cli("proxy-1", "6380", "ping"); err == nil {
		t.Error("the endpoint answers without TLS")
	}
	_, err := r.cli("proxy-1", "6380", "-h a-holdfast.shop.svc.cluster.local --tls --cacert /etc/holdfast/tls/ca.crt set key precious")
	must(t, err)
	r.runJob("backup")
	backup, err := os.ReadFile(filepath.Join(c.dir, "backups", "backup.rdb"))
	must(t, err)
	if !strings.Contains(string(backup), "precious") {
		t.Errorf("the backup lacks the key: %q", backup)
	}
}

// The pods verify a backup in a shared directory, and undo a FLUSHALL with the last Job of the manual.
func TestPodsRestoreOverTLS(t *testing.T) {
	const volume = "node.extraVolumes[0].name=store,node.extraVolumes[0].persistentVolumeClaim.claimName=store," +
		"node.extraVolumeMounts[0].name=store,node.extraVolumeMounts[0].mountPath=/store"
	r := newCluster(t).install("a", "tls.existingSecret=mine,auth.password=,auth.existingSecret=mine,backup.url=file:///store,backup.interval=1s,"+volume, userSecret(t))
	send := func(command string) string {
		reply, err := r.cli("proxy-1", "6380", "-h a-holdfast.shop.svc.cluster.local --tls --cacert /etc/holdfast/tls/ca.crt "+command)
		must(t, err)
		return reply
	}
	write := func(command string) {
		send(command)
		eventually(t, func() error {
			if info := send("info persistence"); !strings.Contains(info, "holdfast_backup_state:ok") || !strings.Contains(info, "holdfast_backup_age_seconds:0\r") {
				return errors.New(info)
			}
			return nil
		})
	}
	write("set key precious")
	write("flushall")
	r.runJob("verify")
	restores := documentedRestores(t)
	r.flags = append(r.flags, restores[len(restores)-1])
	r.manifest = append(render(t, "a", r.flags...), r.existing...)
	r.cluster.policyDelay = 3 * time.Second
	t.Log(r.runJob("restore"))
	if got := send("get key"); !strings.Contains(got, "precious") {
		t.Errorf("after the restore the key is %q", got)
	}
}

// userSecret returns a Secret with a password, and a self-signed certificate for the names that the manual lists.
func userSecret(t *testing.T) *corev1.Secret {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	must(t, err)
	template := &x509.Certificate{
		DNSNames: []string{"a-holdfast.shop.svc.cluster.local"},
		NotAfter: time.Now().Add(24 * time.Hour),
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	must(t, err)
	certificate = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	return secret("mine", map[string][]byte{
		"password": []byte("secret"),
		"tls.key":  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		"tls.crt":  certificate,
		"ca.crt":   certificate,
	})
}

// TLS is turned on and off by the upgrades of the manual.
func TestPodsTurnTLSOnAndOff(t *testing.T) {
	c := newCluster(t)
	file := filepath.Join(t.TempDir(), "ca.pem")
	_, err := run(buildProgram(t, t.TempDir()), "ca", "create", file)
	must(t, err)
	ca, err := os.ReadFile(file)
	must(t, err)
	r := c.install("a", "proxy.replicas=1,backup.schedule=@daily,backup.existingClaim=backups", secret("ca", map[string][]byte{"ca.pem": ca}))
	l := startLoad(r)
	typeDocumentedCommands(r)
	r.upgrade("tls.groupCASecret=ca,tls.optional=true")
	typeDocumentedCommands(r)
	r.upgrade("tls.optional=false")
	typeDocumentedCommands(r)
	for pod, port := range map[string]string{"node-0": "6379", "sentinel-0": "26379", "proxy": "6380"} {
		if _, err := r.cli(pod, port, "ping"); err == nil {
			t.Errorf("%s answers without TLS", pod)
		}
	}
	r.runJob("test")
	r.runJob("backup")
	r.upgrade("tls.optional=true")
	r.upgrade("tls.groupCASecret=,tls.optional=false")
	l.verify()
}

// typeDocumentedCommands runs the commands of the manual and of NOTES.txt that talk to the group.
func typeDocumentedCommands(r *release) {
	t := r.cluster.t
	page, err := os.ReadFile(root + "/docs/kubernetes.md")
	must(t, err)
	notes, err := helm("install", append([]string{r.name, chart, "--dry-run=client"}, r.flags...)...)
	must(t, err)
	commands := regexp.MustCompile(`(?m)^(kubectl exec (-it )?deploy|flags).*`).FindAllString(string(page), -1)
	commands = append(commands, regexp.MustCompile(`kubectl --namespace \S+ exec .*deploy/.*`).FindAllString(notes, -1)...)
	if len(commands) < 7 {
		t.Fatalf("some commands are missing: %q", commands)
	}
	flags := all[*corev1.ConfigMap](r.manifest)[0].Annotations
	script := fmt.Sprintf(`kubectl() {
		case $* in get*holdfast/cli-proxy?) echo %q; return;; get*holdfast/cli-sentinel?) echo %q; return;; esac
		while [ $1 != -- ]; do shift; done; shift
		echo ping | docker exec -i %s "$@"
	}
	%s`, flags["holdfast/cli-proxy"], flags["holdfast/cli-sentinel"], r.pod("proxy").container,
		strings.ReplaceAll(strings.Join(commands, "\n"), "default_holdfast", "shop_a-holdfast"))
	var out string
	eventually(t, func() (err error) { out, err = run("sh", "-ec", script); return err }) // "status" fails until the group is whole.
	if strings.Count(out, "PONG") != 2 || !strings.Contains(out, "\nOK") {
		t.Errorf("%s\nprinted:\n%s", script, out)
	}
}

// The users' passwords and rules change by upgrades, and no sentinel knows them. The pods also get zones.
func TestPodsHaveUsersAndZones(t *testing.T) {
	c := newCluster(t)
	c.zones = true
	users := secret("users", map[string][]byte{"app": []byte("first 'one"), "next": []byte("second"), "gone": []byte("x")})
	r := c.install("a", "proxy.replicas=1,auth.users.app.existingSecret=users,auth.users.app.rules=~app:* +get,"+
		"auth.users.gone.existingSecret=users,auth.users.gone.rules=~* +@all,node.config.user={old on >pa$$word +ping}", users)
	l := startLoad(r)
	check := func(pod, port, login, command, want string) {
		t.Helper()
		reply := "WRONGPASS"
		if c, err := dial(&endpoint{address: r.pod(pod).address(port), password: login}); err == nil {
			defer c.socket.Close()
			reply, _ = c.do(command)
		}
		if !strings.Contains(reply, want) {
			t.Errorf("%s as %s at %s: got %q, want %q", command, login, pod, reply, want)
		}
	}
	check("proxy", "redis", `app "first 'one"`, "GET app:1", "$-1")
	check("proxy", "redis", `app "first 'one"`, "DEL app:1", "NOPERM")
	check("proxy", "redis", "gone x", "PING", "PONG")
	check("proxy", "redis", "old pa$$word", "PING", "PONG")
	check("sentinel-0", "sentinel", "gone x", "PING", "WRONGPASS")
	wantError(t, r.try("auth.users.app.rules=+@reed"), "+@reed")
	r.upgrade("auth.users.app.existingSecretKey=next,auth.users.app.rules=~app:* +del,auth.users.gone=null")
	check("proxy", "redis", "app second", "DEL app:1", ":0")
	check("proxy", "redis", `app "first 'one"`, "PING", "WRONGPASS")
	check("proxy", "redis", "gone x", "PING", "WRONGPASS")
	for pod, port := range map[string]string{"node-1": "6379", "sentinel-1": "26379"} {
		if info, err := r.cli(pod, port, "info"); !strings.Contains(info, "availability_zone:zone-1") {
			t.Errorf("%s has no zone: %s%v", pod, info, err)
		}
	}
	l.verify()
}

func secret(name string, data map[string][]byte) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: data}
}
