package rollout

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// account is where Kubernetes puts the credentials of a pod.
const account = "/var/run/secrets/kubernetes.io/serviceaccount"

// StatefulSet restarts brokers by deleting their pods, which the StatefulSet makes anew. Three requests are all that it
// needs of Kubernetes' API.
type StatefulSet struct {
	URL       string // of the API
	Namespace string
	Name      string
	Token     func() (string, error) // nil = none, as behind kubectl proxy
	Client    *http.Client
	Poll      time.Duration
	Limit     time.Duration // until the new pod is ready
}

// ErrNoWay is returned where nothing says how brokers are restarted.
var ErrNoWay = errors.New("nothing says how brokers are restarted: name a command with --restart-with; " +
	"for a StatefulSet run this in a pod of Ballast, or beside kubectl proxy with --kube-api http://127.0.0.1:8001")

// InCluster is the API as a pod reaches it. address is used instead if it is not empty: that of kubectl proxy.
func InCluster(address, namespace, name string) (*StatefulSet, error) {
	s := &StatefulSet{URL: strings.TrimSuffix(address, "/"), Namespace: namespace, Name: name, Client: http.DefaultClient,
		Poll: time.Second}
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" && address == "" {
		return nil, ErrNoWay
	}
	if s.Namespace == "" {
		own, err := os.ReadFile(filepath.Join(account, "namespace"))
		if err != nil {
			return nil, errors.New("--kube-namespace is missing: outside of Kubernetes name that of the brokers")
		}
		s.Namespace = strings.TrimSpace(string(own))
	}
	if address != "" {
		return s, nil
	}
	ca, err := os.ReadFile(filepath.Join(account, "ca.crt"))
	if err != nil {
		return nil, fmt.Errorf("the pod has no service account: %w; the chart's value ballast.rollout.enabled gives it one",
			err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	s.URL = "https://" + net.JoinHostPort(host, port)
	s.Client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool,
		MinVersion: tls.VersionTLS12}}}
	s.Token = func() (string, error) {
		token, err := os.ReadFile(filepath.Join(account, "token")) // it is renewed now and then
		return strings.TrimSpace(string(token)), err
	}
	return s, nil
}

type set struct {
	Spec struct {
		Replicas       int
		UpdateStrategy struct{ Type string }
	}
	Status struct{ UpdateRevision string }
}

type pod struct {
	Metadata struct {
		Name, UID         string
		DeletionTimestamp *time.Time
		Labels            map[string]string
	}
	Status struct {
		PodIP      string
		Conditions []struct{ Type, Status string }
	}
}

func (p *pod) ready() bool {
	for _, c := range p.Status.Conditions {
		if c.Type == "Ready" {
			return c.Status == "True" && p.Metadata.DeletionTimestamp == nil
		}
	}
	return false
}

// errNoPod is returned for a pod that does not exist.
var errNoPod = errors.New("it does not exist")

// Outdated says which of the brokers run in pods that the StatefulSet would make otherwise today.
func (s *StatefulSet) Outdated(ctx context.Context, brokers []string) ([]string, error) {
	var all set
	if err := s.ask(ctx, http.MethodGet,
		"/apis/apps/v1/namespaces/"+url.PathEscape(s.Namespace)+"/statefulsets/"+url.PathEscape(s.Name), nil,
		&all); err != nil {
		return nil, fmt.Errorf("StatefulSet %s: %w", s.Name, err)
	}
	var out []string
	for _, id := range brokers {
		p, err := s.pod(ctx, id)
		if err != nil {
			return nil, err
		}
		if p.Metadata.Labels["controller-revision-hash"] != all.Status.UpdateRevision {
			out = append(out, id)
		}
	}
	if len(out) > 0 && all.Spec.UpdateStrategy.Type != "OnDelete" {
		return nil, fmt.Errorf("StatefulSet %s has the updateStrategy %s: Kubernetes restarts its pods by itself, also "+
			"while others are down; "+
			"set it to OnDelete first", s.Name, all.Spec.UpdateStrategy.Type)
	}
	return out, nil
}

// Restart deletes the broker's pod and waits until another one of its name is ready.
func (s *StatefulSet) Restart(ctx context.Context, broker string) error {
	old, err := s.pod(ctx, broker)
	if err != nil {
		return err
	}
	body := map[string]any{"preconditions": map[string]string{"uid": old.Metadata.UID}}
	if err := s.ask(ctx, http.MethodDelete, s.path(old.Metadata.Name), body, nil); err != nil {
		return fmt.Errorf("delete pod %s: %w", old.Metadata.Name, err)
	}
	ctx, cancel := context.WithTimeout(ctx, s.Limit)
	defer cancel()
	for {
		p, err := s.pod(ctx, broker)
		if err == nil && p.Metadata.UID != old.Metadata.UID && p.ready() {
			return nil
		}
		select {
		case <-ctx.Done():
			if err == nil {
				err = errors.New("it is not ready")
			}
			return fmt.Errorf("the new pod %s after %v: %w", old.Metadata.Name, s.Limit, err)
		case <-time.After(s.Poll):
		}
	}
}

// pod is that of a broker: brokers are registered under their pods' host names.
func (s *StatefulSet) pod(ctx context.Context, broker string) (*pod, error) {
	host, _, _ := strings.Cut(broker, ":")
	name, _, _ := strings.Cut(host, ".")
	if !strings.HasPrefix(name, s.Name+"-") {
		return nil, fmt.Errorf("broker %s is no pod of StatefulSet %s: name the set with --statefulset, or a command "+
			"with --restart-with", broker, s.Name)
	}
	p := new(pod)
	if err := s.ask(ctx, http.MethodGet, s.path(name), nil, p); err != nil {
		return nil, fmt.Errorf("pod %s: %w", name, err)
	}
	return p, nil
}

func (s *StatefulSet) path(pod string) string {
	return "/api/v1/namespaces/" + url.PathEscape(s.Namespace) + "/pods/" + url.PathEscape(pod)
}

const requestLimit = 15 * time.Second

func (s *StatefulSet) ask(ctx context.Context, method, path string, body, into any) error {
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	var in io.Reader
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return err
		}
		in = bytes.NewReader(text)
	}
	r, err := http.NewRequestWithContext(ctx, method, s.URL+path, in)
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	if s.Token != nil {
		token, err := s.Token()
		if err != nil {
			return err
		}
		r.Header.Set("Authorization", "Bearer "+token)
	}
	answer, err := s.Client.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, 4<<20))
	switch {
	case err != nil:
		return err
	case answer.StatusCode == http.StatusNotFound:
		return errNoPod
	case answer.StatusCode/100 != 2:
		var status struct{ Message string }
		_ = json.Unmarshal(text, &status) // else the code says enough
		return fmt.Errorf("%s %s", answer.Status, status.Message)
	case into == nil:
		return nil
	}
	return json.Unmarshal(text, into)
}
