package e2e

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"

	"murakumo/internal/config"
	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
)

const (
	kubernetesExample = "../../examples/kubernetes"
	pki               = "/etc/kubernetes/pki"
	checkPair         = pki + "/apiserver-kubelet-client" // .crt and .key
)

func contentOf(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

// kubernetesFile returns the file of the example for a distribution.
func kubernetesFile(t *testing.T, distribution string) string {
	return contentOf(t, filepath.Join(kubernetesExample, distribution, "murakumo.d/api.yml"))
}

// TestKubernetesPage: the files of docs/services/kubernetes.md are those of the example, which TestKubernetes runs.
func TestKubernetesPage(t *testing.T) {
	var shown []string
	for _, block := range regexp.MustCompile("(?s)```yml\n(.*?)```").FindAllStringSubmatch(contentOf(t, "../../docs/services/kubernetes.md"), -1) {
		shown = append(shown, block[1])
	}
	files := []string{contentOf(t, kubernetesExample+"/server-01/murakumo.yml"), kubernetesFile(t, "kubeadm"), kubernetesFile(t, "k3s"), kubernetesFile(t, "rke2")}
	if !slices.Equal(shown, files) {
		t.Errorf("the page has\n%s\nand the example has\n%s", strings.Join(shown, "\n"), strings.Join(files, "\n"))
	}
	for _, service := range files[1:] {
		text := strings.Replace(files[0], "/etc/murakumo.key", "a secret of this test", 1) + service
		if _, err := config.Parse("murakumo.yml", []byte(text), config.Options{}); err != nil {
			t.Error(err)
		}
	}
}

// controlPlane is three hosts with kube-apiserver and one etcd. There is no kubelet: systemd runs the servers.
type controlPlane struct {
	*example
	all    []*dataHost // those that have power
	client *apiClient
}

// TestKubernetes follows docs/services/kubernetes.md and its example with real API servers that allow no anonymous access.
func TestKubernetes(t *testing.T) {
	kubernetes, etcd := needs.Conda(t, "kubernetes-server-1.34"), needs.Conda(t, "etcd-3.4")
	parallel(t)
	c := &controlPlane{example: newExample(t, kubernetesExample)}
	c.all = []*dataHost{c.hosts["server-01"], c.hosts["server-02"], c.hosts["server-03"]}
	startEtcd := func() *process {
		return start(t, t, "etcd", filepath.Join(c.lab.dir, "etcd.log"), in(c.lab.bridge, etcd+"/etcd", "--data-dir", filepath.Join(c.lab.dir, "etcd"),
			"--listen-client-urls", "http://10.0.0.50:2379", "--advertise-client-urls", "http://10.0.0.50:2379", "--listen-peer-urls", "http://127.0.0.1:2380"))
	}
	store := startEtcd()

	for _, h := range c.all {
		h.run(t, "mkdir", "-p", "/etc/murakumo.d", pki)
		write(t, h.Path("/etc/murakumo.d/api.yml"), kubernetesFile(t, "kubeadm"), 0o644)
		h.run(t, "systemctl", "start", "murakumo") // before any certificate exists
	}
	for i, h := range c.all {
		if c.install(t, h, kubernetes); i == 0 { // the first one fills etcd
			wait(t, h.Name+" is ready", 3*time.Minute, h.mrkmctl("check", "api"))
		}
	}
	c.awaitOK(t)
	c.follow(t)
	if status, _ := in(c.lab.bridge, "curl", "-sko", "/dev/null", "-w", "%{http_code}", "https://"+vip+":6443/readyz").Output(); string(status) != "401" {
		t.Fatalf("a request without a certificate gets %q", status)
	}
	c.client = newAPIClient(t, c.lab.bridge, contentOf(t, c.all[0].Path("/etc/kubernetes/super-admin.conf")))
	c.client.passes(t, "start", time.Minute, func() {})

	// 20 s are less than the silence after which the client sends a ping: the old holder has to end the watch.
	from := c.holder(t)
	c.client.passes(t, "move", 20*time.Second, func() { from.run(t, "mrkmctl", "move", "api") })
	c.expectMoved(t, from)

	from = c.holder(t)
	c.client.passes(t, "kill", 20*time.Second, func() { from.run(t, "systemctl", "kill", "--signal=KILL", "kube-apiserver") })
	c.expectMoved(t, from)
	from.run(t, "systemctl", "restart", "kube-apiserver")
	c.awaitOK(t)

	c.renew(t)
	c.otherDistributions(t)

	store.kill()
	for _, h := range c.all {
		h.wait(t, h.Name+" is not ready without etcd", func() string { return either(h.mrkmctl("check", "api")() == "", "it is ready") })
	}
	c.all[0].wait(t, "all hosts know that", func() string { return contains(c.all[0].try("mrkmctl status"), "CRITICAL") })
	from = c.holder(t)
	hold(t, "the address stays without etcd", 10*time.Second, func() string { return want(c.holders(), from.Name) })
	c.client.passes(t, "etcd-returns", 2*time.Minute, func() { startEtcd() })
	c.awaitOK(t)

	from = c.holder(t)
	c.all = slices.DeleteFunc(c.all, func(h *dataHost) bool { return h == from })
	c.client.passes(t, "power-off", time.Minute, func() {
		run(t, "ip", "-n", c.lab.bridge, "link", "set", "to-"+from.Name, "nomaster") // or its kernel would close the connections
		from.PowerOff()
	})
}

// install lets kubeadm write the certificates and the flags of an API server, with the options of the page, and starts the server.
func (c *controlPlane) install(t *testing.T, h *dataHost, programs string) {
	for _, program := range []string{"kubeadm", "kube-apiserver"} {
		container.Copy(t, filepath.Join(programs, program), h.Path("/usr/bin/"))
	}
	h.run(t, "ip", "route", "add", "default", "via", "10.0.0.50") // kubeadm needs one. It leads nowhere
	if first := c.all[0]; h != first {
		for _, file := range []string{"ca.crt", "ca.key", "sa.key", "sa.pub", "front-proxy-ca.crt", "front-proxy-ca.key"} {
			container.Copy(t, first.Path(pki+"/"+file), h.Path(pki))
		}
	}
	options := regexp.MustCompile(`kubeadm init (.*) --upload-certs`).FindStringSubmatch(contentOf(t, "../../docs/services/kubernetes.md"))[1]
	options = strings.Replace(options+" ", "10.0.0.1 ", h.addr+" ", 1) + "--kubernetes-version $(kubeadm version -o short)"
	for _, phase := range []string{"certs all", "kubeconfig super-admin", "control-plane apiserver"} {
		h.sh(t, "kubeadm init phase "+phase+" "+options)
	}
	var pod struct {
		Spec struct{ Containers []struct{ Command []string } }
	}
	must(t, yaml.Unmarshal([]byte(contentOf(t, h.Path("/etc/kubernetes/manifests/kube-apiserver.yaml"))), &pod))
	command := slices.DeleteFunc(pod.Spec.Containers[0].Command, func(flag string) bool { return strings.HasPrefix(flag, "--etcd-") })
	write(t, h.Path("/etc/systemd/system/kube-apiserver.service"),
		"[Service]\nExecStart="+strings.Join(command, " ")+" --etcd-servers=http://10.0.0.50:2379 --anonymous-auth=false\n", 0o644)
	h.sh(t, "systemctl daemon-reload; systemctl start kube-apiserver")
}

// holders returns the names of the hosts that have the virtual IP.
func (c *controlPlane) holders() string {
	var names []string
	for _, h := range c.all {
		if strings.Contains(h.try("ip -brief address"), vip+"/") {
			names = append(names, h.Name)
		}
	}
	return strings.Join(names, " ")
}

func (c *controlPlane) holder(t *testing.T) (h *dataHost) {
	t.Helper()
	until(t, "one host has the address", time.Minute, func() string {
		names := c.holders()
		h = c.hosts[names]
		return either(h == nil, "these have it: "+names)
	})
	return h
}

func (c *controlPlane) expectMoved(t *testing.T, from *dataHost) {
	t.Helper()
	if c.holder(t) == from {
		t.Fatalf("%s still has the address", from.Name)
	}
}

// awaitOK waits until the service works on all hosts.
func (c *controlPlane) awaitOK(t *testing.T) {
	t.Helper()
	until(t, "all hosts are healthy", 3*time.Minute, func() string {
		status := c.all[0].try("mrkmctl status")
		return either(strings.Count(status, "(standby)") != len(c.all)-1, status)
	})
}

// renew changes the certificate of the check on the holder, without a reload.
func (c *controlPlane) renew(t *testing.T) {
	h := c.holder(t)
	stays := func() string { return want(c.holders(), h.Name) + h.mrkmctl("check", "api")() }
	const renew = "kubeadm certs renew apiserver-kubelet-client"
	h.sh(t, "cp "+pki+"/front-proxy-client.key "+checkPair+".key")
	hold(t, "a half-renewed pair moves nothing", 5*time.Second, stays)
	wait(t, "the doctor names the file", 2*time.Minute, func() string {
		return stays() + contains(strings.Join(strings.Fields(h.try("mrkmctl doctor")), " "), checkPair+".crt with the key in "+checkPair+".key")
	})
	h.sh(t, renew)
	hold(t, "a renewal moves nothing", 3*time.Second, stays)
	h.wait(t, "the warning ends", func() string {
		return either(strings.Contains(h.try("mrkmctl doctor"), checkPair), "it is still there")
	})

	// Only a daemon that reads the files again notices this certificate, and the next one.
	load := func(name string) tls.Certificate {
		pair, err := tls.LoadX509KeyPair(h.Path(name+".crt"), h.Path(name+".key"))
		must(t, err)
		return pair
	}
	authority, brief := load(pki+"/ca"), load(checkPair).Leaf
	brief.NotAfter = time.Now().Add(10 * time.Second)
	der, err := x509.CreateCertificate(rand.Reader, brief, authority.Leaf, brief.PublicKey, authority.PrivateKey)
	must(t, err)
	write(t, h.Path(checkPair+".crt"), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), 0o644)
	h.wait(t, "the check names the expired certificate", func() string {
		out := strings.Join(strings.Fields(h.try("mrkmctl doctor")), " ")
		return contains(out, "status 401") + contains(out, checkPair+".crt: the certificate expired on")
	})
	h.sh(t, renew)
	c.awaitOK(t)
	c.client.passes(t, "renewal", time.Minute, func() {})
}

// otherDistributions runs the files for k3s and RKE2 on the holder, against the server and with the certificate of kubeadm.
func (c *controlPlane) otherDistributions(t *testing.T) {
	h := c.holder(t)
	use := func(distribution string) {
		write(t, h.Path("/etc/murakumo.d/api.yml"), kubernetesFile(t, distribution), 0o644)
		h.run(t, "systemctl", "reload", "murakumo")
	}
	checkSays := func(text string) func() string {
		return func() string { return contains(h.try("mrkmctl check api"), text) }
	}
	provide := func(distribution string) {
		h.sh(t, fmt.Sprintf("mkdir -p %[1]s; cp %[2]s.crt %[1]s/client-admin.crt; cp %[2]s.key %[1]s/client-admin.key", "/var/lib/rancher/"+distribution+"/server/tls", checkPair))
	}
	use("k3s")
	h.wait(t, "the check names the missing file", checkSays("/var/lib/rancher/k3s/server/tls/client-admin.crt: no such file"))
	provide("k3s")
	h.wait(t, "the check of k3s succeeds", h.mrkmctl("check", "api"))

	provide("rke2")
	use("rke2")
	h.wait(t, "the check of RKE2 needs port 9345", checkSays(":9345/ping: connection refused"))
	pair, err := tls.LoadX509KeyPair(h.Path(pki+"/apiserver.crt"), h.Path(pki+"/apiserver.key"))
	must(t, err)
	supervisor := tls.NewListener(listenIn(t, "/proc/"+h.PID()+"/ns/net", ":9345"), &tls.Config{Certificates: []tls.Certificate{pair}})
	go http.Serve(supervisor, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "pong") })) // a fake
	h.wait(t, "the check of RKE2 succeeds", h.mrkmctl("check", "api"))
	use("kubeadm")
	c.awaitOK(t)
}
