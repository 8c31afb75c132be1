package replay

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/util/brokername"
)

// pool is the brokers that share their isolation roles and failure domain.
type pool struct {
	roles           []policy.Role // by isolation policy
	domain          string
	recorded, added int
}

// resize returns n brokers and the policies for them. A scale-in removes the highest ordinals. A scale-out grows the
// pools in proportion to their size.
func resize(recorded []string, set *policy.Set, n int) ([]string, *policy.Set) {
	ids := slices.SortedFunc(slices.Values(recorded), brokername.Compare)
	pools, d := poolsOf(ids, set), set.Definition()
	for len(ids) < n {
		host := fmt.Sprint("added-", len(ids)+1)
		id := host + ":8080"
		p := slices.MinFunc(pools, func(a, b *pool) int {
			return cmp.Compare((2*a.added+1)*b.recorded, (2*b.added+1)*a.recorded)
		})
		ids, p.added = append(ids, id), p.added+1
		for i, role := range p.roles {
			switch x := &d.Isolation[i]; role {
			case policy.Primary:
				x.Primary = append(slices.Clip(x.Primary), host)
			case policy.Secondary:
				x.Secondary = append(slices.Clip(x.Secondary), host)
			default:
			}
		}
		if i := slices.IndexFunc(d.Domains, func(x policy.Domain) bool { return x.Name == p.domain }); i >= 0 {
			d.Domains[i].Brokers = append(slices.Clip(d.Domains[i].Brokers), id)
		}
	}
	if set == nil {
		return ids[:n], nil
	}
	return ids[:n], d.Set()
}

func poolsOf(ids []string, set *policy.Set) (pools []*pool) {
	for _, id := range ids {
		p := &pool{domain: set.Domain(id)}
		for i := range set.Policies() {
			p.roles = append(p.roles, set.Role(i, id))
		}
		i := slices.IndexFunc(pools, func(x *pool) bool { return x.domain == p.domain && slices.Equal(x.roles, p.roles) })
		if i < 0 {
			i, pools = len(pools), append(pools, p)
		}
		pools[i].recorded++
	}
	return pools
}
