package controlplane

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// Container is a Deployment's first container, prepared for running on the host. Its mount paths are relocated to
// temporary directories, also where arguments, variables and ConfigMaps name them.
type Container struct {
	Spec      corev1.Container
	Args, Env []string

	plane    *Plane
	volumes  []corev1.Volume
	relocate *strings.Replacer
}

// Container reads a Deployment and mounts its ConfigMaps and Secrets.
func (p *Plane) Container(t *testing.T, deployment string) *Container {
	t.Helper()
	var d appsv1.Deployment
	must(t, p.request(t.Context(), http.MethodGet, appsPath+"/deployments/"+deployment, "", &d))
	c := &Container{Spec: d.Spec.Template.Spec.Containers[0], plane: p, volumes: d.Spec.Template.Spec.Volumes}
	var paths []string
	for _, m := range c.Spec.VolumeMounts {
		paths = append(paths, m.MountPath, filepath.Join(t.TempDir(), m.Name))
	}
	c.relocate = strings.NewReplacer(paths...)
	for _, arg := range c.Spec.Args {
		c.Args = append(c.Args, c.relocate.Replace(arg))
	}
	for _, v := range c.Spec.Env {
		c.Env = append(c.Env, v.Name+"="+c.relocate.Replace(v.Value))
	}
	c.SyncVolumes(t)
	return c
}

// SyncVolumes updates the mounted files as the kubelet does, by replacing a symbolic link to their directory.
func (c *Container) SyncVolumes(t *testing.T) {
	t.Helper()
	for _, m := range c.Spec.VolumeMounts {
		volume := c.volumes[slices.IndexFunc(c.volumes, func(v corev1.Volume) bool { return v.Name == m.Name })]
		dir, link := t.TempDir(), c.relocate.Replace(m.MountPath)
		for name, content := range c.files(t, volume) {
			must(t, os.WriteFile(filepath.Join(dir, name), content, 0o400))
		}
		must(t, os.Symlink(dir, link+".new"))
		must(t, os.Rename(link+".new", link))
	}
}

func (c *Container) files(t *testing.T, v corev1.Volume) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	if v.ConfigMap != nil {
		var config corev1.ConfigMap
		must(t, c.plane.request(t.Context(), http.MethodGet, corePath+"/configmaps/"+v.ConfigMap.Name, "", &config))
		for name, text := range config.Data {
			files[name] = []byte(c.relocate.Replace(text))
		}
		return files
	}
	var secret corev1.Secret
	must(t, c.plane.request(t.Context(), http.MethodGet, corePath+"/secrets/"+v.Secret.SecretName, "", &secret))
	if len(v.Secret.Items) == 0 {
		return secret.Data
	}
	for _, item := range v.Secret.Items {
		files[item.Path] = secret.Data[item.Key]
	}
	return files
}

// SetSecret creates or replaces a Secret from files, each given as KEY=PATH.
func (p *Plane) SetSecret(t *testing.T, name string, files ...string) {
	t.Helper()
	p.Run(t, "kubectl", "delete", "secret", name, "--ignore-not-found")
	p.Run(t, "kubectl", "create", "secret", "generic", name, "--from-file="+strings.Join(files, ","))
}
