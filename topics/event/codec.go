package event

import "fmt"

// Every document decodes what Pulsar writes and encodes as Pulsar does; see the package's comment. The errors of
// decoding are of type *Error.

// UnmarshalJSON implements json.Unmarshaler.
func (u *ResourceUsage) UnmarshalJSON(text []byte) error { return unmarshal(text, u) }

// MarshalJSON implements json.Marshaler.
func (u ResourceUsage) MarshalJSON() ([]byte, error) { return marshal(&u) }

// UnmarshalJSON implements json.Unmarshaler.
func (u *SystemResourceUsage) UnmarshalJSON(text []byte) error { return unmarshal(text, u) }

// MarshalJSON implements json.Marshaler.
func (u SystemResourceUsage) MarshalJSON() ([]byte, error) { return marshal(&u) }

// UnmarshalJSON implements json.Unmarshaler.
func (s *NamespaceBundleStats) UnmarshalJSON(text []byte) error { return unmarshal(text, s) }

// MarshalJSON implements json.Marshaler.
func (s NamespaceBundleStats) MarshalJSON() ([]byte, error) { return marshal(&s) }

// UnmarshalJSON implements json.Unmarshaler.
func (d *BrokerLoadData) UnmarshalJSON(text []byte) error { return unmarshal(text, d) }

// MarshalJSON implements json.Marshaler.
func (d BrokerLoadData) MarshalJSON() ([]byte, error) { return marshal(&d) }

// UnmarshalJSON implements json.Unmarshaler.
func (b *BundleLoad) UnmarshalJSON(text []byte) error { return unmarshal(text, b) }

// MarshalJSON implements json.Marshaler.
func (b BundleLoad) MarshalJSON() ([]byte, error) { return marshal(&b) }

// UnmarshalJSON implements json.Unmarshaler.
func (d *TopBundlesLoadData) UnmarshalJSON(text []byte) error { return unmarshal(text, d) }

// MarshalJSON implements json.Marshaler.
func (d TopBundlesLoadData) MarshalJSON() ([]byte, error) { return marshal(&d) }

// UnmarshalJSON implements json.Unmarshaler. It refuses what Pulsar refuses; see Validate.
func (d *ServiceUnitStateData) UnmarshalJSON(text []byte) error {
	if err := unmarshal(text, d); err != nil || isNull(text) || d.fault() == "" {
		return err
	}
	return &Error{Document: "ServiceUnitStateData", Value: shorten(text), Want: "a valid record: " + d.fault()}
}

// MarshalJSON implements json.Marshaler. It refuses what Pulsar refuses; see Validate.
func (d ServiceUnitStateData) MarshalJSON() ([]byte, error) {
	if err := d.Validate(); err != nil {
		return nil, err
	}
	return marshal(&d)
}

// UnmarshalJSON implements json.Unmarshaler.
func (l *AdvertisedListener) UnmarshalJSON(text []byte) error { return unmarshal(text, l) }

// MarshalJSON implements json.Marshaler.
func (l AdvertisedListener) MarshalJSON() ([]byte, error) { return marshal(&l) }

// UnmarshalJSON implements json.Unmarshaler.
func (d *BrokerLookupData) UnmarshalJSON(text []byte) error { return unmarshal(text, d) }

// MarshalJSON implements json.Marshaler.
func (d BrokerLookupData) MarshalJSON() ([]byte, error) { return marshal(&d) }

// UnmarshalJSON implements json.Unmarshaler.
func (d *LocalBrokerData) UnmarshalJSON(text []byte) error { return unmarshal(text, d) }

// MarshalJSON implements json.Marshaler. Like Pulsar, it refuses a report in which a resource other than memory is
// null.
func (d LocalBrokerData) MarshalJSON() ([]byte, error) {
	if null := d.NullResources.Without(Memory); null != 0 {
		return nil, fmt.Errorf("LocalBrokerData: %s is null, there is no maxResourceUsage without it", null)
	}
	return marshal(&d)
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *TimeAverageMessageData) UnmarshalJSON(text []byte) error { return unmarshal(text, t) }

// MarshalJSON implements json.Marshaler.
func (t TimeAverageMessageData) MarshalJSON() ([]byte, error) { return marshal(&t) }

// UnmarshalJSON implements json.Unmarshaler.
func (d *BundleData) UnmarshalJSON(text []byte) error { return unmarshal(text, d) }

// MarshalJSON implements json.Marshaler.
func (d BundleData) MarshalJSON() ([]byte, error) { return marshal(&d) }

// UnmarshalJSON implements json.Unmarshaler.
func (d *TimeAverageBrokerData) UnmarshalJSON(text []byte) error { return unmarshal(text, d) }

// MarshalJSON implements json.Marshaler.
func (d TimeAverageBrokerData) MarshalJSON() ([]byte, error) { return marshal(&d) }

// UnmarshalJSON implements json.Unmarshaler.
func (q *ResourceQuota) UnmarshalJSON(text []byte) error { return unmarshal(text, q) }

// MarshalJSON implements json.Marshaler.
func (q ResourceQuota) MarshalJSON() ([]byte, error) { return marshal(&q) }

// UnmarshalJSON implements json.Unmarshaler.
func (d *LoadReport) UnmarshalJSON(text []byte) error { return unmarshal(text, d) }

// MarshalJSON implements json.Marshaler.
func (d LoadReport) MarshalJSON() ([]byte, error) { return marshal(&d) }
