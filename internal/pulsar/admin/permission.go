package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// Permission is something that credentials may or may not do. It is found out by a request that changes nothing.
type Permission string

// The permissions of what Ballast changes.
const (
	MayUnload    Permission = "unload bundles"
	MaySplit     Permission = "split bundles"
	MayConfigure Permission = "set the dynamic configuration"
)

const probeBundle = "/admin/v2/namespaces/pulsar/ballast-probe-of-permissions/0x00000000_0xffffffff"

// probes name a namespace or a key that does not exist. Brokers check the permission first.
var probes = map[Permission]webclient.Request{
	MayUnload:    {Method: http.MethodPut, Path: probeBundle + "/unload"},
	MaySplit:     {Method: http.MethodPut, Path: probeBundle + "/split"},
	MayConfigure: {Method: http.MethodPost, Path: dynamicConfig + "/ballastProbeOfPermissions/1"},
}

// Probe says whether the credentials have a permission: nil = yes, errors.Is(err, webclient.Unauthorized) = no, another
// error = it could not be found out.
//
// A broker logs every failed write as an error. It allows a superuser all of these, so only a gateway is then left to
// test: the request asks for a media type that the broker refuses, silently, before it calls the handler.
func (c *Client) Probe(ctx context.Context, p Permission) error {
	r, known := probes[p]
	if !known {
		return webclient.Refuse("probe", fmt.Errorf("permission %q is not known", p))
	}
	if c.isSuperuser(ctx) {
		r.Media = "application/x-ballast-probe"
	}
	err := c.WriteIdempotent(ctx, "test the permission to "+string(p), r)
	e, failed := errors.AsType[*webclient.Error](err)
	if failed && (e.Kind == webclient.NotFound || e.Kind == webclient.Precondition || e.Kind == webclient.Conflict ||
		e.Kind == webclient.BadRequest && e.Status != 0) {
		return nil // it was refused for what it names or accepts
	}
	return err
}

// isSuperuser makes a read that no authorization provider can grant to other roles (ResourceQuotasBase).
func (c *Client) isSuperuser(ctx context.Context) bool {
	return c.Read(ctx, "read the default resource quota", webclient.Request{Path: "/admin/v2/resource-quotas"}) == nil
}
