package kube

import (
	"context"
	"slices"
	"time"

	"github.com/cenkalti/backoff/v4"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/watch"
)

// relistInterval bounds how long a silently broken watch goes unnoticed.
const relistInterval = 5 * time.Minute

// Watch calls update with every state of a StatefulSet, or with the error that makes it unknown, until ctx ends.
// Unlike an informer, it never presents cached state as current while the API server is unreachable.
func (c *Client) Watch(ctx context.Context, ref Ref, update func(Set, error)) {
	retry := backoff.NewExponentialBackOff(backoff.WithMaxInterval(5*time.Second), backoff.WithMaxElapsedTime(0))
	for ctx.Err() == nil {
		switch err := c.watchOnce(ctx, ref, update); {
		case err == nil, apierrors.IsResourceExpired(err), apierrors.IsGone(err):
			retry.Reset()
		case ctx.Err() == nil:
			update(Set{}, err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(retry.NextBackOff()):
		}
	}
}

// watchOnce lists and then follows changes. It returns nil when it is time to list again.
func (c *Client) watchOnce(ctx context.Context, ref Ref, update func(Set, error)) error {
	ctx, cancel := context.WithTimeout(ctx, relistInterval)
	defer cancel()
	set, pods, err := c.read(ctx, ref)
	if err != nil {
		return err
	}
	what := "watch StatefulSet " + ref.String()
	// Start from the server's cache: the object's own version may have expired, and on an older etcd the cache never
	// catches up with the latest one while no StatefulSet changes.
	setEvents, err := c.statefulSets(ref.Namespace).Param("watch", "true").Param("resourceVersion", "0").
		Param("fieldSelector", "metadata.name="+ref.Name).Watch(ctx)
	if err != nil {
		return requestError(what, err)
	}
	defer setEvents.Stop()
	podEvents, err := c.podsOf(set).Param("watch", "true").Param("resourceVersion", pods.ResourceVersion).Watch(ctx)
	if err != nil {
		return requestError(what, err)
	}
	defer podEvents.Stop()
	for {
		update(newSet(set, pods.Items), nil)
		var e watch.Event
		select {
		case e = <-setEvents.ResultChan():
		case e = <-podEvents.ResultChan():
		}
		if e.Object == nil || ctx.Err() != nil {
			return nil
		}
		switch object := e.Object.(type) {
		case *appsv1.StatefulSet:
			if e.Type == watch.Deleted || object.UID != set.UID {
				return nil
			}
			if object.Generation >= set.Generation {
				set = object
			}
		case *corev1.Pod:
			pods.Items = slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool { return p.Name == object.Name })
			if e.Type != watch.Deleted {
				pods.Items = append(pods.Items, *object)
			}
		default:
			return requestError(what, apierrors.FromObject(object))
		}
	}
}
