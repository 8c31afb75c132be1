package admin_test

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

// The split planner lists bundles through the cache, which holds no bundle lists on Extensible clusters.
func TestCacheReadsBundlesOnRequest(t *testing.T) {
	f := fake.New(t).On("GET /admin/v2/namespaces/t/ns/bundles",
		fake.Text(200, `{"boundaries":["0x00000000","0x80000000","0xffffffff"]}`))
	cache := admin.NewCache(newClient(t, webclient.Options{}, f.URL), admin.CacheOptions{})
	defer cache.Stop()
	if bundles, err := cache.Bundles(t.Context(), "t/ns"); err != nil || len(bundles) != 2 {
		t.Errorf("got %v, %v; want two bundles", bundles, err)
	}
}
