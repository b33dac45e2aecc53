package charttest

import (
	"crypto/rand"
	"flag"
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

var runPods = flag.Bool("pods", false, "run the rendered pods with Docker; needs root")

// A cluster runs pods as containers on a Docker network that has no route to the outside.
type cluster struct {
	t           *testing.T
	name        string // of the network and the images, and the label of the containers
	images      map[string]bool
	zones       bool          // pods of a StatefulSet get a zone's label
	policyDelay time.Duration // how long the release's pods reject a job's pod
	dir         string        // holds the volumes
	lastIP      netip.Addr
	freeIP      []netip.Addr // addresses to give to the next pods, instead of new ones
}

func newCluster(t *testing.T) *cluster {
	if !*runPods {
		t.Skip("needs -pods")
	}
	t.Parallel()
	c := &cluster{t: t, name: "holdfast-chart-" + strings.ToLower(rand.Text()[:8]), dir: t.TempDir(), images: map[string]bool{}}
	t.Cleanup(func() {
		for image := range c.images {
			c.docker("rmi", image)
		}
	})
	c.createNetwork()
	t.Cleanup(c.removeContainers)
	return c
}

func (c *cluster) docker(args ...string) string {
	c.t.Helper()
	out, err := run("docker", args...)
	must(c.t, err)
	return out
}

// image makes an image like the Dockerfile's, without a registry. Its user is arbitrary, because the chart
// must work with any. All tags but that of the previous release have the current program.
func (c *cluster) image(wanted string) string {
	image, build := c.name+":current", buildProgram
	if strings.HasSuffix(wanted, ":"+released) {
		image, build = c.name+":"+released, buildReleased
	}
	if c.images[image] {
		return image
	}
	dir := c.t.TempDir()
	program, archive := build(c.t, dir), filepath.Join(dir, "image.tar")
	linked, _ := run("ldd", program) // It fails for a static program, which needs no libraries.
	libraries := regexp.MustCompile(`/\S+`).FindAllString(linked, -1)
	_, err := run("tar", append([]string{"-chf", archive, "-C", dir, "holdfast"}, libraries...)...)
	must(c.t, err)
	c.docker("import", "-c", `ENTRYPOINT ["/holdfast"]`, "-c", "USER 54321:54321", "-c", "WORKDIR /data", archive, image)
	c.images[image] = true
	return image
}

// createNetwork lets Docker find a free subnet, and then asks for that subnet by name: only such a network allows
// choosing the containers' addresses. Another test may take the subnet in between.
func (c *cluster) createNetwork() {
	eventually(c.t, func() error {
		c.docker("network", "create", "--internal", c.name)
		subnet := c.docker("network", "inspect", "--format={{(index .IPAM.Config 0).Subnet}}", c.name)
		c.docker("network", "rm", c.name)
		c.lastIP = netip.MustParsePrefix(subnet).Addr().Next() // the gateway
		_, err := run("docker", "network", "create", "--internal", "--subnet", subnet, c.name)
		return err
	})
	c.t.Cleanup(c.removeNetwork)
}

// removeNetwork accepts that Docker refuses to remove a network without containers. Docker 20.10 now and then
// miscounts the endpoints of containers that join or leave at the same moment (moby/moby#43286).
func (c *cluster) removeNetwork() {
	_, err := run("docker", "network", "rm", c.name)
	if err != nil && strings.Contains(err.Error(), "has active endpoints") &&
		c.docker("network", "inspect", "--format={{len .Containers}}", c.name) == "0" {
		c.t.Logf("the empty network can be removed only after a restart of Docker: %v", err)
		return
	}
	must(c.t, err)
}

func (c *cluster) allocateIP() (ip netip.Addr) {
	if len(c.freeIP) > 0 {
		ip, c.freeIP = c.freeIP[0], c.freeIP[1:]
		return ip
	}
	c.lastIP = c.lastIP.Next()
	return c.lastIP
}

// removeContainers also prints the logs of all pods, including deleted ones, if the test has failed.
func (c *cluster) removeContainers() {
	containers := strings.Fields(c.docker("ps", "--all", "--format={{.Names}}", "--filter=label="+c.name))
	if c.t.Failed() {
		for _, container := range containers {
			c.t.Log(logs(container))
		}
	}
	if len(containers) > 0 {
		c.docker(append([]string{"rm", "--force"}, containers...)...)
	}
}

func logs(container string) string {
	out, err := run("sh", "-c", `docker logs --tail=60 "$0" 2>&1`, container)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("log of %s:\n%s", container, out)
}

func eventually(t *testing.T, check func() error) {
	t.Helper()
	deadline := time.Now().Add(5 * time.Minute)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}
