// Package controlplane runs a real etcd, kube-apiserver and kube-controller-manager on loopback for a test. There is
// no scheduler or container runtime: Kubelet turns pod lifecycles into calls to the test.
package controlplane

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/internal/util/testport"
)

// Namespace is the default namespace of every command and kubeconfig.
const Namespace = "pulsar"

const toolDir = "/opt/ballast-kubernetes/bin" // filled by deploy/ci/prepare.sh

// Plane is a running control plane. It stops when the test ends.
type Plane struct {
	// KillAPIServer stops the API server until StartAPIServer is called.
	KillAPIServer func()

	dir, api, etcd string
	client         *http.Client
}

// Start starts a control plane with RBAC enabled.
func Start(t *testing.T) *Plane {
	t.Helper()
	p := &Plane{dir: t.TempDir(), api: FreeAddress(t), etcd: "http://" + FreeAddress(t)}
	certificate, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	must(t, err)
	token := rand.Text()
	p.Write(t, "tls.crt", string(certificate))
	p.Write(t, "tls.key", string(key))
	p.Write(t, "tokens.csv", token+",admin,admin,system:masters\n")
	admin := p.kubeconfig(t, "admin", token)
	p.client, err = rest.HTTPClientFor(&rest.Config{BearerToken: token, Timeout: 30 * time.Second,
		TLSClientConfig: rest.TLSClientConfig{CAData: certificate}})
	must(t, err)

	p.daemon(t, "etcd", "--unsafe-no-fsync", "--listen-client-urls="+p.etcd, "--advertise-client-urls="+p.etcd,
		"--listen-peer-urls=http://"+FreeAddress(t))
	p.StartAPIServer(t)
	p.daemon(t, "kube-controller-manager", "--kubeconfig="+admin, "--leader-elect=false", "--secure-port=0",
		"--controllers=statefulset,disruption", "--flex-volume-plugin-dir=plugins")
	p.Run(t, "kubectl", "create", "namespace", Namespace)
	p.Run(t, "kubectl", "create", "serviceaccount", "default")
	return p
}

// StartAPIServer starts the API server and waits until it is ready.
func (p *Plane) StartAPIServer(t *testing.T) {
	t.Helper()
	host, port, _ := strings.Cut(p.api, ":")
	p.KillAPIServer = p.daemon(t, "kube-apiserver", "--etcd-servers="+p.etcd, "--bind-address="+host,
		"--advertise-address="+host, "--secure-port="+port, "--endpoint-reconciler-type=none",
		"--tls-cert-file=tls.crt", "--tls-private-key-file=tls.key", "--token-auth-file=tokens.csv",
		"--authorization-mode=RBAC", "--service-account-issuer=https://"+p.api, "--service-account-key-file=tls.key",
		"--service-account-signing-key-file=tls.key", "--service-cluster-ip-range=192.0.2.0/24")
	harness.Eventually(t, 3*time.Minute, "the API server is ready", func(ctx context.Context) error {
		return p.request(ctx, http.MethodGet, "/readyz", "", nil)
	})
}

// Run runs kubectl or helm as the administrator and returns its output. File arguments must be absolute.
func (p *Plane) Run(t *testing.T, tool string, args ...string) string {
	t.Helper()
	return output(t, p.command(t, tool, args...))
}

// Shell runs a script as the administrator until a command fails, with helm3 or helm4 as its helm.
func (p *Plane) Shell(t *testing.T, helm, script string) string {
	t.Helper()
	bin := t.TempDir()
	must(t, os.Symlink(find(t, helm), filepath.Join(bin, "helm")))
	must(t, os.Symlink(find(t, "kubectl"), filepath.Join(bin, "kubectl")))
	cmd := p.command(t, "sh", "-ec", script)
	cmd.Env = append(cmd.Env, "PATH="+bin+":"+os.Getenv("PATH"))
	return output(t, cmd)
}

// Link makes a file or directory available to commands under its base name.
func (p *Plane) Link(t *testing.T, path string) {
	t.Helper()
	must(t, os.Symlink(path, filepath.Join(p.dir, filepath.Base(path))))
}

func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// KubeconfigOf returns the path of a kubeconfig with a service account's permissions.
func (p *Plane) KubeconfigOf(t *testing.T, account string) string {
	t.Helper()
	return p.kubeconfig(t, account, p.Run(t, "kubectl", "create", "token", account))
}

// Write creates a temporary file and returns its path.
func (p *Plane) Write(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(p.dir, name)
	must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func (p *Plane) kubeconfig(t *testing.T, user, token string) string {
	t.Helper()
	return p.Write(t, user+".kubeconfig", fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "local",
 "contexts": [{"name": "local", "context": {"cluster": "local", "user": "user", "namespace": %q}}],
 "clusters": [{"name": "local", "cluster": {"server": %q, "certificate-authority": "tls.crt"}}],
 "users": [{"name": "user", "user": {"token": %q}}]}`, Namespace, "https://"+p.api, token))
}

func find(t *testing.T, tool string) string {
	t.Helper()
	path, err := exec.LookPath(filepath.Join(toolDir, tool))
	if err != nil {
		if path, err = exec.LookPath(tool); err != nil {
			t.Fatalf("%v: run deploy/ci/prepare.sh", err)
		}
	}
	return path
}

// command inherits no environment, so it cannot reach another cluster.
func (p *Plane) command(t *testing.T, tool string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(find(t, tool), args...)
	cmd.Dir, cmd.Env = p.dir, []string{"HOME=" + p.dir, "KUBECONFIG=" + filepath.Join(p.dir, "admin.kubeconfig")}
	return cmd
}

func (p *Plane) daemon(t *testing.T, tool string, args ...string) (kill func()) {
	t.Helper()
	cmd := p.command(t, tool, args...)
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	must(t, cmd.Start())
	kill = sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // it may have exited, which is reported below
		if err := cmd.Wait(); cmd.ProcessState.Exited() {
			t.Errorf("%s exited early: %v\n%s", tool, err, log.Bytes()[max(0, log.Len()-2000):])
		}
	})
	t.Cleanup(kill)
	return kill
}

func (p *Plane) request(ctx context.Context, method, path, body string, into any) error {
	r, err := http.NewRequestWithContext(ctx, method, "https://"+p.api+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		r.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := p.client.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
	}
	if err != nil || into == nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// FreeAddress returns an unused host:port on loopback, a different one on every call.
func FreeAddress(t *testing.T) string {
	t.Helper()
	return testport.Free(t)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
