package simulate

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/topics"
)

// FuzzHear lets anybody write anything on the system topics.
func FuzzHear(f *testing.F) {
	f.Add(0, "public/sim/0x00000000_0x80000000",
		[]byte(`{"state":"Releasing","sourceBroker":"broker-1:8080","dstBroker":"broker-2:8080","versionId":3}`))
	f.Add(0, "public/sim/0x00000000_0x80000000",
		[]byte(`{"state":"Splitting","sourceBroker":"broker-1:8080","versionId":9,"force":true,"splitServiceUnitToDestBroker":{"0x00000000_0x40000000":null,"x":null}}`))
	f.Add(0, "public/sim/0x00000000_0x80000000",
		[]byte(`{"state":"Owned","dstBroker":"nobody","versionId":9223372036854775807}`))
	f.Add(0, "nonsense", []byte(nil))
	f.Add(1, "broker-1:8080", []byte(`{"weightedMaxEMA":"NaN","msgThroughputIn":"Infinity"}`))
	f.Add(2, "broker-1:8080", []byte(`{"topBundlesLoadData":[{"bundleName":null,"stats":null}]}`))
	f.Fuzz(func(t *testing.T, topic int, key string, payload []byte) {
		ns := Namespace{Name: "public/sim", Bundles: []Bundle{{Traffic: Messages(10, 100), NumTopics: 4},
			{Traffic: Messages(10, 100), NumTopics: 4}}}
		like := Broker{Cores: 4, HeapMiB: 4096, DirectMiB: 4096, NICKbit: 1e7}
		c, err := New(Config{System: -1, Brokers: Brokers(2, like), Namespaces: []Namespace{ns}})
		if err != nil {
			t.Fatal(err)
		}
		c.Run(time.Minute)
		system := [...]string{topics.ServiceUnitState, topics.BrokerLoadData, topics.TopBundles}
		c.Hear(system[uint(topic)%3], key, payload)
		c.Run(3 * time.Minute)
		c.Snapshot()
	})
}
