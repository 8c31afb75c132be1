// Package kube connects Ballast to the StatefulSets that run the brokers: it maps brokers to pods, drains brokers
// whose pods are terminating, and evicts pods for a rollout. Reconcile holds the decisions and is pure.
package kube

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ballast-lb/ballast/balance/settings"
)

const (
	requestTimeout = 15 * time.Second
	namespaceFile  = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"
)

// ErrNotConfigured is returned by Connect outside a pod when no cluster is named.
var ErrNotConfigured = errors.New("no Kubernetes cluster is configured: outside a pod, set ballastKubeconfig or " +
	"ballastKubeContext")

// Options select a Kubernetes cluster. The zero value is the cluster that this process runs in. kubectl's current
// context is never used implicitly: it may point at another cluster whose pods have the same names.
type Options struct {
	Kubeconfig string // path; with only Context set, kubectl's files are read
	Context    string
	Proxy      string // URL of kubectl proxy, used without credentials
	Namespace  string // "" = that of the context or pod
}

// Client reads StatefulSets and evicts their pods. It is safe for concurrent use.
type Client struct {
	namespace  string // for StatefulSets named without one; may be empty
	core, apps *rest.RESTClient
}

// Connect builds a client without sending a request.
func Connect(o Options) (*Client, error) {
	config, namespace, err := o.load()
	if err != nil {
		return nil, err
	}
	// The generated clientsets link every API group through their shared scheme. Three are needed.
	scheme := runtime.NewScheme()
	groups := runtime.NewSchemeBuilder(corev1.AddToScheme, appsv1.AddToScheme, policyv1.AddToScheme)
	if err := groups.AddToScheme(scheme); err != nil {
		return nil, fmt.Errorf("register Kubernetes types: %w", err)
	}
	config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	config.UserAgent, config.QPS, config.Burst = "ballast", 20, 50
	client := func(path string, version schema.GroupVersion) (*rest.RESTClient, error) {
		group := rest.CopyConfig(config)
		group.APIPath, group.GroupVersion = path, &version
		return rest.RESTClientFor(group)
	}
	core, coreErr := client("/api", corev1.SchemeGroupVersion)
	apps, appsErr := client("/apis", appsv1.SchemeGroupVersion)
	if err := cmp.Or(coreErr, appsErr); err != nil {
		return nil, fmt.Errorf("configure the Kubernetes client: %w", err)
	}
	return &Client{namespace: cmp.Or(o.Namespace, namespace), core: core, apps: apps}, nil
}

// load returns the client configuration and its default namespace.
func (o Options) load() (*rest.Config, string, error) {
	if o.Proxy != "" {
		return &rest.Config{Host: o.Proxy}, podNamespace(), nil
	}
	if o.Kubeconfig != "" || o.Context != "" {
		return o.loadKubeconfig()
	}
	config, err := rest.InClusterConfig()
	if errors.Is(err, rest.ErrNotInCluster) {
		return nil, "", ErrNotConfigured
	}
	if err != nil {
		return nil, "", fmt.Errorf("the pod has no service account token: %w; %s", err, grantAdvice)
	}
	return config, podNamespace(), nil
}

// loadKubeconfig avoids clientcmd's deferred loader, which falls back to the pod's own cluster for an empty file.
func (o Options) loadKubeconfig() (*rest.Config, string, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath, rules.MigrationRules = o.Kubeconfig, nil
	file, err := rules.Load()
	if err != nil {
		return nil, "", fmt.Errorf("read the kubeconfig: %w", err)
	}
	name := cmp.Or(o.Context, file.CurrentContext)
	selected := file.Contexts[name]
	if selected == nil {
		return nil, "", fmt.Errorf("kubeconfig %s has no context %q: choose one from kubectl config get-contexts",
			strings.Join(rules.GetLoadingPrecedence(), ", "), name)
	}
	config, err := clientcmd.NewNonInteractiveClientConfig(*file, name, &clientcmd.ConfigOverrides{}, rules).ClientConfig()
	if err != nil {
		return nil, "", fmt.Errorf("kubeconfig context %q: %w", name, err)
	}
	return config, selected.Namespace, nil
}

func podNamespace() string {
	name, _ := os.ReadFile(namespaceFile) // absent outside a pod
	return strings.TrimSpace(string(name))
}

const grantAdvice = "the chart grants access with ballast.autoDrain.enabled or ballast.rollout.enabled, " +
	"for the StatefulSets in pulsar.statefulSets"

// requestError names the failed request and, where it is known, the fix.
func requestError(what string, err error) error {
	switch {
	case err == nil:
		return nil
	case apierrors.IsForbidden(err):
		return fmt.Errorf("%s: %w; %s", what, err, grantAdvice)
	case apierrors.IsUnauthorized(err):
		return fmt.Errorf("%s: %w; renew the Kubernetes credentials", what, err)
	}
	return fmt.Errorf("%s: %w", what, err)
}

// FromSettings returns a client and the configured StatefulSets. Both are nil if there are none.
func FromSettings(s *settings.Ballast) (*Client, []Ref, error) {
	if len(s.BallastKubeStatefulSets) == 0 {
		if s.BallastKubeAutoDrain {
			return nil, nil, errors.New("ballastKubeAutoDrain is true, but ballastKubeStatefulSets is empty: " +
				"name the brokers' StatefulSets")
		}
		return nil, nil, nil
	}
	c, err := Connect(Options{Kubeconfig: s.BallastKubeconfig, Context: s.BallastKubeContext})
	if err != nil {
		return nil, nil, err
	}
	refs, err := c.Refs(s.BallastKubeStatefulSets)
	if err != nil {
		return nil, nil, fmt.Errorf("ballastKubeStatefulSets: %w", err)
	}
	return c, refs, nil
}
