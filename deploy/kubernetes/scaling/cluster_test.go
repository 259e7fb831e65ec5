package scaling

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"
)

const secret = "0123456789abcdef0123456789abcdef"

// limit only turns a hang into a failure. It equals waitfor.Limit, which this module cannot import
// without depending on the root module.
const limit = 2 * time.Minute

// statefulSet holds the fields of the manifest that determine how a pod starts.
type statefulSet struct {
	Metadata struct{ Name string }
	Spec     struct {
		ServiceName string
		Template    struct{ Spec podSpec }
	}
}

type podSpec struct{ Containers []container }

type container struct {
	Args []string
	Env  []variable
}

type variable struct {
	Name, Value string
	ValueFrom   map[string]map[string]string
}

// A cluster runs the StatefulSet's pods on an internal Docker network. A shared hosts file provides
// the names of the headless Service. Docker's DNS is not used: it resolves bare host names, and
// Kubernetes does not.
type cluster struct {
	t              *testing.T
	set            statefulSet
	id, dir, image string
	addrs          map[int]string // of the running pods, by ordinal
}

func newCluster(t *testing.T, image string) *cluster {
	t.Helper()
	c := &cluster{t: t, id: fmt.Sprint("belfry-scaling-", os.Getpid()), dir: t.TempDir(), image: image, addrs: map[int]string{}}
	text, err := os.ReadFile("../raft/statefulset.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal(text, &c.set); err != nil {
		t.Fatal(err)
	}
	c.write("secret", secret)
	c.write("resolv.conf", "nameserver 127.0.0.1\n")
	c.publish()
	c.must("network", "create", "--internal", c.id)
	t.Cleanup(c.remove)
	return c
}

func (c *cluster) remove() {
	for n := range 5 {
		if c.t.Failed() {
			log, _ := c.docker("logs", "--tail=15", c.container(n))
			c.t.Logf("%s:\n%s", c.pod(n), log)
		}
		_, _ = c.docker("rm", "-f", c.container(n))
		_, _ = c.docker("volume", "rm", c.container(n))
	}
	c.must("network", "rm", c.id)
	c.must("volume", "rm", "-f", c.id)
}

func (c *cluster) container(n int) string { return fmt.Sprint(c.id, "-", n) }
func (c *cluster) pod(n int) string       { return fmt.Sprint(c.set.Metadata.Name, "-", n) }

func (c *cluster) host(n int) string {
	return c.pod(n) + "." + c.set.Spec.ServiceName + ".default.svc"
}

func (c *cluster) docker(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.t.Context()), limit)
	defer cancel()
	out, err := exec.CommandContext(ctx, "docker", args...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (c *cluster) must(args ...string) string {
	c.t.Helper()
	out, err := c.docker(args...)
	if err != nil {
		c.t.Fatalf("docker %v: %v\n%s", args, err, out)
	}
	return out
}

func (c *cluster) write(name, text string) {
	if err := os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o644); err != nil {
		c.t.Fatal(err)
	}
}

// publish makes the names of the running pods resolve.
func (c *cluster) publish() {
	var hosts strings.Builder
	for n, addr := range c.addrs {
		fmt.Fprintf(&hosts, "%s %s.cluster.local %[2]s\n", addr, c.host(n))
	}
	c.write("hosts", "127.0.0.1 localhost\n"+hosts.String())
}

// arguments returns a pod's environment, image and arguments. It expands $(NAME) in variables as
// the kubelet does.
func (c *cluster) arguments(n int) []string {
	spec := c.set.Spec.Template.Spec.Containers[0]
	var args, defined []string
	for _, v := range spec.Env {
		value := strings.NewReplacer(defined...).Replace(v.Value)
		if field := v.ValueFrom["fieldRef"]["fieldPath"]; field != "" {
			value = map[string]string{"metadata.name": c.pod(n), "metadata.namespace": "default"}[field]
		} else if v.ValueFrom["secretKeyRef"] != nil {
			value = secret
		}
		defined = append(defined, "$("+v.Name+")", value)
		args = append(args, "-e", v.Name+"="+value)
	}
	return append(append(args, c.image), spec.Args...)
}

// start creates pods and waits until they are ready.
func (c *cluster) start(ordinals ...int) {
	for _, n := range ordinals {
		c.must(append([]string{
			"run", "-d", "--name", c.container(n), "--hostname", c.pod(n), "--network", c.id,
			"--read-only", "--tmpfs=/tmp", "--cap-drop=ALL", "--no-healthcheck",
			"-v", c.container(n) + ":/var/lib/belfry", "-v", c.id + ":/evidence",
			"-v", c.dir + "/hosts:/etc/hosts:ro", "-v", c.dir + "/resolv.conf:/etc/resolv.conf:ro",
			"-v", c.dir + "/secret:/run/secrets/belfry/secret:ro",
		}, c.arguments(n)...)...)
		c.addrs[n] = c.must("inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", c.container(n))
		c.publish()
	}
	for _, n := range ordinals {
		c.eventually(c.pod(n)+" is ready", func() bool {
			_, err := c.docker("exec", c.container(n), "belfry", "health")
			return err == nil
		})
	}
}

// stop sends SIGTERM to the pods, deletes them and keeps their volumes.
func (c *cluster) stop(ordinals ...int) {
	for _, n := range ordinals {
		c.must("kill", "--signal=TERM", c.container(n))
	}
	for _, n := range ordinals {
		if code := c.must("wait", c.container(n)); code != "0" {
			c.t.Fatalf("%s exited with %s", c.pod(n), code)
		}
		c.must("rm", c.container(n))
		delete(c.addrs, n)
	}
	c.publish()
}

func (c *cluster) eventually(what string, ok func() bool) {
	c.t.Helper()
	deadline := time.Now().Add(limit)
	for tick := time.Tick(500 * time.Millisecond); !ok(); <-tick {
		if time.Now().After(deadline) {
			c.t.Fatal("timed out waiting until", what)
		}
	}
}
