package kube

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ballast-lb/ballast/balance/settings"
)

// ErrNodesForbidden is returned by Zones without the permission to list nodes, which is optional.
var ErrNodesForbidden = fmt.Errorf("the Kubernetes credentials may not list nodes: %w", fs.ErrPermission)

// NodeZones returns the brokers' zones as Kubernetes has them, by broker id. Without configured StatefulSets there are
// none. See Client.Zones for the errors.
func NodeZones(ctx context.Context, own *settings.Ballast, brokers []string) (map[string]string, error) {
	client, refs, err := FromSettings(own)
	if client == nil {
		return nil, err
	}
	return client.Zones(ctx, refs, brokers)
}

// Zones returns the topology.kubernetes.io/zone of the brokers that have one, by broker id. It reads the nodes only if
// Kubernetes has not copied that label to every pod. With ErrNodesForbidden it still returns the pods' own zones.
func (c *Client) Zones(ctx context.Context, refs []Ref, brokers []string) (map[string]string, error) {
	sets, err := c.Read(ctx, refs)
	if err != nil {
		return nil, err
	}
	zones := map[string]string{}
	var nodes map[string]string
	for _, id := range brokers {
		_, pod := sets.Find(id)
		if pod == nil {
			continue
		}
		if pod.Zone == "" && pod.Node != "" && nodes == nil && err == nil {
			nodes, err = c.nodeZones(ctx)
		}
		if zone := cmp.Or(pod.Zone, nodes[pod.Node]); zone != "" {
			zones[id] = zone
		}
	}
	return zones, err
}

// nodeZones returns the zones by node name. It asks the API server's cache, and for metadata only.
func (c *Client) nodeZones(ctx context.Context) (map[string]string, error) {
	const what = "list the nodes"
	body, err := c.core.Get().Resource("nodes").Param("labelSelector", corev1.LabelTopologyZone).
		Param("resourceVersion", "0").
		SetHeader("Accept", "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json").
		Timeout(requestTimeout).DoRaw(ctx)
	if apierrors.IsForbidden(err) {
		return nil, ErrNodesForbidden
	} else if err != nil {
		return nil, requestError(what, err)
	}
	var nodes metav1.PartialObjectMetadataList
	if err := json.Unmarshal(body, &nodes); err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	zones := make(map[string]string, len(nodes.Items))
	for i := range nodes.Items {
		zones[nodes.Items[i].Name] = nodes.Items[i].Labels[corev1.LabelTopologyZone]
	}
	return zones, nil
}
