package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

// Read returns the current state of StatefulSets.
func (c *Client) Read(ctx context.Context, refs []Ref) (Sets, error) {
	var sets Sets
	for _, ref := range refs {
		set, pods, err := c.read(ctx, ref)
		if err != nil {
			return nil, err
		}
		sets = append(sets, newSet(set, pods.Items))
	}
	return sets, nil
}

func (c *Client) read(ctx context.Context, ref Ref) (*appsv1.StatefulSet, *corev1.PodList, error) {
	set, pods := new(appsv1.StatefulSet), new(corev1.PodList)
	err := c.statefulSets(ref.Namespace).Name(ref.Name).Timeout(requestTimeout).Do(ctx).Into(set)
	if err != nil {
		return nil, nil, requestError("read StatefulSet "+ref.String(), err)
	}
	err = c.podsOf(set).Timeout(requestTimeout).Do(ctx).Into(pods)
	return set, pods, requestError("list the pods of StatefulSet "+ref.String(), err)
}

func (c *Client) statefulSets(namespace string) *rest.Request {
	return c.apps.Get().Namespace(namespace).Resource("statefulsets")
}

func (c *Client) pods(namespace string) *rest.Request {
	return c.core.Get().Namespace(namespace).Resource("pods")
}

func (c *Client) podsOf(set *appsv1.StatefulSet) *rest.Request {
	return c.pods(set.Namespace).Param("labelSelector", metav1.FormatLabelSelector(set.Spec.Selector))
}

// Deleted reports whether a pod is being deleted or is gone. It lists by name, because the chart grants no get.
func (c *Client) Deleted(ctx context.Context, pod Ref) (bool, error) {
	var pods corev1.PodList
	err := c.pods(pod.Namespace).Param("fieldSelector", "metadata.name="+pod.Name).Timeout(requestTimeout).
		Do(ctx).Into(&pods)
	if err != nil {
		return false, requestError("read pod "+pod.String(), err)
	}
	return len(pods.Items) == 0 || pods.Items[0].DeletionTimestamp != nil, nil
}

// Discover returns the StatefulSets that own the brokers' pods. It searches the given namespace, else the one in a
// broker's DNS name, else the client's default. It fails unless every broker has exactly one pod.
func (c *Client) Discover(ctx context.Context, namespace string, brokers []string) ([]Ref, error) {
	var refs []Ref
	candidates := map[string]Sets{}
	for _, id := range brokers {
		in := cmp.Or(namespace, parseAddress(id).namespace(), c.namespace)
		if in == "" {
			return nil, fmt.Errorf("the namespace of broker %s is unknown: pass --kube-namespace", id)
		}
		if _, listed := candidates[in]; !listed {
			var err error
			if candidates[in], err = c.ownedPods(ctx, in); err != nil {
				return nil, err
			}
		}
		set, _ := candidates[in].Find(id)
		if set == nil {
			return nil, fmt.Errorf("broker %s does not match exactly one StatefulSet pod in namespace %s: "+
				"check --kube-namespace, or pass --statefulset or --restart-with", id, in)
		}
		if !slices.Contains(refs, set.Ref) {
			refs = append(refs, set.Ref)
		}
	}
	return refs, nil
}

// ownedPods returns one entry per StatefulSet pod in a namespace, under its owner's name.
func (c *Client) ownedPods(ctx context.Context, namespace string) (sets Sets, err error) {
	var pods corev1.PodList
	err = c.pods(namespace).Param("labelSelector", appsv1.StatefulSetPodNameLabel).Timeout(requestTimeout).
		Do(ctx).Into(&pods)
	for i := range pods.Items {
		if owner := metav1.GetControllerOf(&pods.Items[i]); owner != nil && owner.Kind == "StatefulSet" {
			sets = append(sets, Set{Ref: Ref{namespace, owner.Name}, Pods: []Pod{newPod(&pods.Items[i])}})
		}
	}
	return sets, requestError("list the pods in namespace "+namespace, err)
}

// ErrEvictionBlocked is returned by Evict when the eviction can be retried later.
var ErrEvictionBlocked = errors.New("the eviction is blocked")

// Evict terminates a pod if its disruption budget allows. It never touches a replacement of the same name.
func (c *Client) Evict(ctx context.Context, pod *Pod) error { return c.evict(ctx, pod) }

// CanEvict returns the error that Evict would return now. It changes nothing.
func (c *Client) CanEvict(ctx context.Context, pod *Pod) error {
	return c.evict(ctx, pod, metav1.DryRunAll)
}

func (c *Client) evict(ctx context.Context, pod *Pod, dryRun ...string) error {
	eviction := &policyv1.Eviction{
		ObjectMeta:    metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name},
		DeleteOptions: metav1.NewPreconditionDeleteOptions(pod.UID),
	}
	eviction.DeleteOptions.DryRun = dryRun
	request := c.core.Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("eviction")
	for _, stages := range dryRun {
		request.Param("dryRun", stages) // admission webhooks see only this one
	}
	err := request.MaxRetries(0).Timeout(requestTimeout).Body(eviction).Do(ctx).Error()
	switch {
	case apierrors.IsTooManyRequests(err):
		err = fmt.Errorf("%w: %w", ErrEvictionBlocked, err)
	case apierrors.IsForbidden(err):
		return fmt.Errorf("evict pod %s: %w; the chart grants this with ballast.rollout.enabled, for ordinals below "+
			"ballast.rollout.maxReplicas", pod.Ref, err)
	}
	return requestError("evict pod "+pod.Ref.String(), err)
}

// LosesDNS reports whether one of the brokers advertises a name that stops resolving when its pod starts terminating.
func (c *Client) LosesDNS(ctx context.Context, set *Set, brokers []string) (bool, error) {
	if !slices.ContainsFunc(brokers, func(id string) bool {
		labels := parseAddress(id).labels
		return len(labels) > 1 && labels[1] == set.Service
	}) {
		return false, nil
	}
	var service corev1.Service
	err := c.core.Get().Namespace(set.Namespace).Resource("services").Name(set.Service).Timeout(requestTimeout).
		Do(ctx).Into(&service)
	return err == nil && !service.Spec.PublishNotReadyAddresses, requestError("read Service "+set.Service, err)
}
