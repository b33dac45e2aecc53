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
		c, err := dial(&endpoint{p.address("redis"), password(r.manifest)})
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
	r.runJob("test")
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
	r.apply("")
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
		DNSNames: []string{"a-holdfast.shop.svc.cluster.local", "*.a-holdfast-node.shop.svc.cluster.local"},
		NotAfter: time.Now().Add(24 * time.Hour),
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	must(t, err)
	certificate = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "mine"}, Data: map[string][]byte{
		"password": []byte("secret"),
		"tls.key":  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		"tls.crt":  certificate,
		"ca.crt":   certificate,
	}}
}
