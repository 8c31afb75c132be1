package retention

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
)

const segment = "segment://shop/orders/clicks/0000-ffff-0"

// showSegment sets the segment's statistics. The reader is absent if it has passed less than nothing.
func (f *fake) showSegment(owner string, size, passed int64, sealed bool) {
	p := admin.ReaderProgress{Owner: owner, Size: size, Sealed: sealed}
	if passed >= 0 {
		p.Passed = map[string]stuck.Position{"r": {Entry: passed}}
	}
	if owner != source {
		p.ClosedEnd = new(stuck.Position) // OwnerOf goes by it
	}
	f.change(func() { f.topics[segment] = &fakeTopic{ReaderProgress: p} })
}

func TestNamespaceIsRetainedUntilCheckpointConsumersHavePassed(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fake) {
		k := f.keeper()
		defer f.lead(k)()
		f.showSegment(source, 1000, 1000, false)
		f.protect(k, segment)
		f.after(5*time.Second, namespace, temporary) // the unload is still to come
		f.showSegment("b2:8080", 2000, -1, false)
		f.after(3*time.Minute, namespace, temporary)
		f.showSegment("b2:8080", 9000, 1999, false)
		f.after(time.Minute, namespace, temporary)
		f.showSegment("b2:8080", 20_000, 2000, false) // it is still behind, but within the open ledger
		f.after(lazyEvery, namespace, nil)
	})
}

func TestReaderOfASealedSegmentHasTimeToReturn(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fake) {
		k := f.keeper()
		defer f.lead(k)()
		f.showSegment(source, 1000, 10, true)
		f.protect(k, segment)
		f.showSegment("b2:8080", 1000, -1, true)
		f.after(unloadWithin-time.Second, namespace, temporary)
		f.after(2*lazyEvery, namespace, nil)
	})
}
