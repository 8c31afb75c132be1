package event

import "cmp"

// The members of each document, in Pulsar's order.

func statsParts(s *NamedBundleStats) (*string, any) { return &s.Bundle, s.Stats.members() }

func (u *ResourceUsage) reset() { *u = ResourceUsage{} }

func (u *ResourceUsage) members() object {
	return object{
		{"usage", &u.Usage},
		{"limit", &u.Limit},
	}
}

func (u *SystemResourceUsage) reset() { *u = NewSystemResourceUsage() }

func (u *SystemResourceUsage) members() object {
	return object{
		BandwidthIn.member(&u.BandwidthIn, &u.Null),
		BandwidthOut.member(&u.BandwidthOut, &u.Null),
		CPU.member(&u.CPU, &u.Null),
		Memory.member(&u.Memory, &u.Null),
		DirectMemory.member(&u.DirectMemory, &u.Null),
	}
}

func (s *NamespaceBundleStats) reset() { *s = NamespaceBundleStats{} }

func (s *NamespaceBundleStats) members() object {
	return object{
		{"msgRateIn", &s.MsgRateIn},
		{"msgThroughputIn", &s.MsgThroughputIn},
		{"msgRateOut", &s.MsgRateOut},
		{"msgThroughputOut", &s.MsgThroughputOut},
		{"consumerCount", &s.ConsumerCount},
		{"producerCount", &s.ProducerCount},
		{"topics", &s.Topics},
		{"cacheSize", &s.CacheSize},
	}
}

func (d *BrokerLoadData) reset() { *d = NewBrokerLoadData() }

func (d *BrokerLoadData) members() object {
	return object{
		CPU.member(&d.CPU, &d.NullResources),
		Memory.member(&d.Memory, &d.NullResources),
		DirectMemory.member(&d.DirectMemory, &d.NullResources),
		BandwidthIn.member(&d.BandwidthIn, &d.NullResources),
		BandwidthOut.member(&d.BandwidthOut, &d.NullResources),
		{"msgThroughputIn", &d.MsgThroughputIn},
		{"msgThroughputOut", &d.MsgThroughputOut},
		{"msgRateIn", &d.MsgRateIn},
		{"msgRateOut", &d.MsgRateOut},
		{"bundleCount", &d.BundleCount},
		{"topics", &d.Topics},
		{"maxResourceUsage", &d.MaxResourceUsage},
		{"weightedMaxEMA", &d.WeightedMaxEMA},
		{"msgThroughputEMA", &d.MsgThroughputEMA},
		{"updatedAt", &d.UpdatedAt},
		{"reportedAt", &d.ReportedAt},
	}
}

func (b *BundleLoad) reset() { *b = BundleLoad{NullStats: true} }

func (b *BundleLoad) members() object {
	return object{
		{"bundleName", &b.BundleName},
		{"stats", optional{&b.Stats, &b.NullStats}},
	}
}

func (d *TopBundlesLoadData) reset() { *d = NewTopBundlesLoadData() }

func (d *TopBundlesLoadData) members() object {
	return object{
		{"topBundlesLoadData", list[BundleLoad]{&d.TopBundlesLoadData}},
	}
}

func (d *ServiceUnitStateData) reset() { *d = ServiceUnitStateData{} }

func (d *ServiceUnitStateData) members() object {
	return object{
		{"state", (*string)(&d.State)},
		{"dstBroker", text{&d.DstBroker, &d.EmptyDst}},
		{"sourceBroker", text{&d.SourceBroker, &d.EmptySource}},
		{"splitServiceUnitToDestBroker", ordered[SplitDestination]{entries: &d.SplitServiceUnitToDestBroker,
			parts: func(s *SplitDestination) (*string, any) { return &s.Range, text{value: &s.Broker} }}},
		{"force", &d.Force},
		{"timestamp", &d.Timestamp},
		{"versionId", &d.VersionID},
	}
}

func (l *AdvertisedListener) reset() { *l = AdvertisedListener{} }

func (l *AdvertisedListener) members() object {
	return object{
		{"brokerServiceUrl", &l.BrokerServiceURL},
		{"brokerServiceUrlTls", &l.BrokerServiceURLTLS},
		{"brokerHttpUrl", &l.BrokerHTTPURL},
		{"brokerHttpsUrl", &l.BrokerHTTPSURL},
	}
}

func (d *BrokerLookupData) reset() { *d = BrokerLookupData{} }

func (d *BrokerLookupData) members() object {
	return object{
		{"brokerId", &d.BrokerID},
		{"webServiceUrl", &d.WebServiceURL},
		{"webServiceUrlTls", &d.WebServiceURLTLS},
		{"pulsarServiceUrl", &d.PulsarServiceURL},
		{"pulsarServiceUrlTls", &d.PulsarServiceURLTLS},
		{"advertisedListeners", table[AdvertisedListener]{&d.AdvertisedListeners}},
		{"protocols", table[string]{&d.Protocols}},
		{"persistentTopicsEnabled", &d.PersistentTopicsEnabled},
		{"nonPersistentTopicsEnabled", &d.NonPersistentTopicsEnabled},
		{"loadManagerClassName", &d.LoadManagerClassName},
		{"startTimestamp", &d.StartTimestamp},
		{"brokerVersion", &d.BrokerVersion},
		{"properties", table[string]{&d.Properties}},
	}
}

func (d *LocalBrokerData) reset() { *d = NewLocalBrokerData(0) }

func (d *LocalBrokerData) members() object {
	return object{
		{"brokerId", &d.BrokerID},
		{"webServiceUrl", &d.WebServiceURL},
		{"webServiceUrlTls", &d.WebServiceURLTLS},
		{"pulsarServiceUrl", &d.PulsarServiceURL},
		{"pulsarServiceUrlTls", &d.PulsarServiceURLTLS},
		{"persistentTopicsEnabled", &d.PersistentTopicsEnabled},
		{"nonPersistentTopicsEnabled", &d.NonPersistentTopicsEnabled},
		CPU.member(&d.CPU, &d.NullResources),
		Memory.member(&d.Memory, &d.NullResources),
		DirectMemory.member(&d.DirectMemory, &d.NullResources),
		BandwidthIn.member(&d.BandwidthIn, &d.NullResources),
		BandwidthOut.member(&d.BandwidthOut, &d.NullResources),
		{"msgThroughputIn", &d.MsgThroughputIn},
		{"msgThroughputOut", &d.MsgThroughputOut},
		{"msgRateIn", &d.MsgRateIn},
		{"msgRateOut", &d.MsgRateOut},
		{"lastUpdate", &d.LastUpdate},
		{"lastStats", ordered[NamedBundleStats]{&d.LastStats, statsParts, true}},
		{"numTopics", &d.NumTopics},
		{"numBundles", &d.NumBundles},
		{"numConsumers", &d.NumConsumers},
		{"numProducers", &d.NumProducers},
		{"bundles", list[string]{&d.Bundles}},
		{"lastBundleGains", list[string]{&d.LastBundleGains}},
		{"lastBundleLosses", list[string]{&d.LastBundleLosses}},
		{"brokerVersionString", &d.BrokerVersionString},
		{"protocols", table[string]{&d.Protocols}},
		{"advertisedListeners", table[AdvertisedListener]{&d.AdvertisedListeners}},
		{"loadManagerClassName", &d.LoadManagerClassName},
		{"startTimestamp", &d.StartTimestamp},
		{"maxResourceUsage", derived{new(d.MaxResourceUsage())}},
		{"loadReportType", derived{new(reportTypeModular)}},
	}
}

func (t *TimeAverageMessageData) reset() { *t = TimeAverageMessageData{} }

func (t *TimeAverageMessageData) members() object {
	return object{
		{"maxSamples", &t.MaxSamples},
		{"numSamples", &t.NumSamples},
		{"msgThroughputIn", &t.MsgThroughputIn},
		{"msgThroughputOut", &t.MsgThroughputOut},
		{"msgRateIn", &t.MsgRateIn},
		{"msgRateOut", &t.MsgRateOut},
	}
}

func (d *BundleData) reset() { *d = BundleData{NullShortTerm: true, NullLongTerm: true} }

func (d *BundleData) members() object {
	return object{
		{"shortTermData", optional{&d.ShortTermData, &d.NullShortTerm}},
		{"longTermData", optional{&d.LongTermData, &d.NullLongTerm}},
		{"topics", &d.Topics},
	}
}

func (d *TimeAverageBrokerData) reset() { *d = TimeAverageBrokerData{} }

func (d *TimeAverageBrokerData) members() object {
	return object{
		{"shortTermMsgThroughputIn", &d.ShortTermMsgThroughputIn},
		{"shortTermMsgThroughputOut", &d.ShortTermMsgThroughputOut},
		{"shortTermMsgRateIn", &d.ShortTermMsgRateIn},
		{"shortTermMsgRateOut", &d.ShortTermMsgRateOut},
		{"longTermMsgThroughputIn", &d.LongTermMsgThroughputIn},
		{"longTermMsgThroughputOut", &d.LongTermMsgThroughputOut},
		{"longTermMsgRateIn", &d.LongTermMsgRateIn},
		{"longTermMsgRateOut", &d.LongTermMsgRateOut},
	}
}

func (q *ResourceQuota) reset() { *q = NewResourceQuota() }

func (q *ResourceQuota) members() object {
	return object{
		{"msgRateIn", &q.MsgRateIn},
		{"msgRateOut", &q.MsgRateOut},
		{"bandwidthIn", &q.BandwidthIn},
		{"bandwidthOut", &q.BandwidthOut},
		{"memory", &q.Memory},
		{"dynamic", &q.Dynamic},
	}
}

func (d *LoadReport) reset() { *d = NewLoadReport() }

func (d *LoadReport) members() object {
	u := cmp.Or(d.SystemResourceUsage, &SystemResourceUsage{Null: ^ResourceSet(0)})
	return object{
		{"name", &d.Name},
		{"brokerVersionString", &d.BrokerVersionString},
		{"webServiceUrl", &d.WebServiceURL},
		{"webServiceUrlTls", &d.WebServiceURLTLS},
		{"pulsarServiceUrl", &d.PulsarServiceURL},
		{"pulsarServiceUrlTls", &d.PulsarServiceURLTLS},
		{"persistentTopicsEnabled", &d.PersistentTopicsEnabled},
		{"nonPersistentTopicsEnabled", &d.NonPersistentTopicsEnabled},
		{"timestamp", &d.Timestamp},
		{"msgRateIn", derived{new(d.MsgRateIn())}},
		{"msgRateOut", derived{new(d.MsgRateOut())}},
		{"numTopics", derived{new(d.NumTopics())}},
		{"numConsumers", derived{new(d.NumConsumers())}},
		{"numProducers", derived{new(d.NumProducers())}},
		{"numBundles", derived{new(d.NumBundles())}},
		{"protocols", table[string]{&d.Protocols}},
		{"loadManagerClassName", &d.LoadManagerClassName},
		{"startTimestamp", &d.StartTimestamp},
		{"systemResourceUsage", hostUsage{&d.SystemResourceUsage}},
		{"bundleStats", ordered[NamedBundleStats]{&d.BundleStats, statsParts, false}},
		{"bundleGains", list[string]{&d.BundleGains}},
		{"bundleLosses", list[string]{&d.BundleLosses}},
		{"allocatedCPU", &d.AllocatedCPU},
		{"allocatedMemory", &d.AllocatedMemory},
		{"allocatedBandwidthIn", &d.AllocatedBandwidthIn},
		{"allocatedBandwidthOut", &d.AllocatedBandwidthOut},
		{"allocatedMsgRateIn", &d.AllocatedMsgRateIn},
		{"allocatedMsgRateOut", &d.AllocatedMsgRateOut},
		{"preAllocatedCPU", &d.PreAllocatedCPU},
		{"preAllocatedMemory", &d.PreAllocatedMemory},
		{"preAllocatedBandwidthIn", &d.PreAllocatedBandwidthIn},
		{"preAllocatedBandwidthOut", &d.PreAllocatedBandwidthOut},
		{"preAllocatedMsgRateIn", &d.PreAllocatedMsgRateIn},
		{"preAllocatedMsgRateOut", &d.PreAllocatedMsgRateOut},
		{CPU.String(), derived{resource{&u.CPU, CPU, &u.Null}}},
		{Memory.String(), derived{resource{&u.Memory, Memory, &u.Null}}},
		{DirectMemory.String(), derived{resource{&u.DirectMemory, DirectMemory, &u.Null}}},
		{BandwidthIn.String(), derived{resource{&u.BandwidthIn, BandwidthIn, &u.Null}}},
		{BandwidthOut.String(), derived{resource{&u.BandwidthOut, BandwidthOut, &u.Null}}},
		// Its throughputs are message rates: a fault of Pulsar that readers rely on.
		{"msgThroughputIn", derived{new(d.MsgRateIn())}},
		{"msgThroughputOut", derived{new(d.MsgRateOut())}},
		{"underLoaded", &d.UnderLoaded},
		{"overLoaded", &d.OverLoaded},
		{"loadReportType", derived{new(reportTypeSimple)}},
		{"lastUpdate", derived{&d.Timestamp}},
	}
}
