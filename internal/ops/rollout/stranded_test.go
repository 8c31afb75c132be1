package rollout

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/policy"
)

func TestTheOnlyPrimaryNeedsASecondary(t *testing.T) {
	for secondary, stranded := range map[string]int{"b2": 0, "none": 1} {
		view := policy.New([]policy.Isolation{{Name: "pay", Namespaces: []string{"pay/.*"}, Primary: []string{"b1"},
			Secondary: []string{secondary}, AutoFailover: policy.AutoFailover{MinLimit: 1}}}, nil, nil, nil).
			Over([]policy.Broker{{ID: "b1:8080", PersistentTopics: true}, {ID: "b2:8080", PersistentTopics: true}})
		b := Broker{ID: "b1:8080"}
		b.classify(view, []string{"pay/cards/0x00000000_0xffffffff", "shop/orders/0x00000000_0xffffffff"})
		obstacles := strings.Join((&Plan{Brokers: []Broker{b}}).Obstacles(), "")
		if b.Stranded != stranded || b.Failover != 1-stranded || strings.Count(obstacles, "pay/cards") != stranded {
			t.Errorf("secondary %s: %+v, %q", secondary, b, obstacles)
		}
	}
}
