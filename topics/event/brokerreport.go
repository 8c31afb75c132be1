package event

import (
	"encoding/json"
	"slices"
)

// BrokerReport is what a broker answers when it is asked for its load: one of the two, depending on its load manager.
// It is what topics.LocalBrokerData carries.
type BrokerReport struct {
	Local  *LocalBrokerData // Modular
	Simple *LoadReport      // Simple
}

// DecodeReport reads a load report of either kind. It is read as Pulsar reads it (KindOfReport), except that a document
// with a systemResourceUsage is a LoadReport also where loadReportType and underLoaded are missing, as in documents
// about Pulsar 3.0; and where a LoadReport has no systemResourceUsage the usage at its top level counts. Errors are of
// type *Error.
func DecodeReport(document []byte) (BrokerReport, error) {
	// One pass reads a Modular report and tells whether it is one.
	var signs reportSigns
	local := NewLocalBrokerData(0)
	stored := slices.DeleteFunc(local.members(), func(m member) bool { return m.name == "loadReportType" })
	if err := decode("load report", document, append(stored, signs.members()...)); err != nil {
		return BrokerReport{}, err
	}
	if signs.kind == ModularReport && !signs.hostUsage {
		return BrokerReport{Local: &local}, nil
	}
	d, err := Decode[LoadReport](document)
	if err == nil && d.SystemResourceUsage == nil {
		var top SystemResourceUsage
		if err = decode("LoadReport", document, &top); top != NewSystemResourceUsage() {
			d.SystemResourceUsage = &top
		}
	}
	return BrokerReport{Simple: &d}, err
}

// Kind is the class of the report.
func (r BrokerReport) Kind() ReportKind {
	if r.Simple != nil {
		return SimpleReport
	}
	return ModularReport
}

// Usage is the usage of the broker's host; what is null or absent is (-1, -1), unknown.
func (r BrokerReport) Usage() SystemResourceUsage {
	u := NewSystemResourceUsage()
	switch {
	case r.Local != nil:
		d := r.Local
		u = SystemResourceUsage{CPU: d.CPU, Memory: d.Memory, DirectMemory: d.DirectMemory,
			BandwidthIn: d.BandwidthIn, BandwidthOut: d.BandwidthOut, Null: d.NullResources}
	case r.Simple != nil && r.Simple.SystemResourceUsage != nil:
		u = *r.Simple.SystemResourceUsage
	}
	for which, to := range [...]*ResourceUsage{&u.CPU, &u.Memory, &u.DirectMemory, &u.BandwidthIn, &u.BandwidthOut} {
		if u.Null.Has(Resource(which)) {
			*to = ResourceUsage{Usage: -1, Limit: -1}
		}
	}
	u.Null = 0
	return u
}

// Stats are the bundles that the broker serves, in the order of the report. The slice is the report's own.
func (r BrokerReport) Stats() []NamedBundleStats {
	switch {
	case r.Local != nil:
		return r.Local.LastStats
	case r.Simple != nil:
		return r.Simple.BundleStats
	}
	return nil
}

// UpdatedAt is when the broker last renewed the report, Unix ms by its own clock; 0 when it does not say. A Modular
// broker renews it when it stores its report, a Simple one also when it is asked.
func (r BrokerReport) UpdatedAt() int64 {
	switch {
	case r.Local != nil:
		return r.Local.LastUpdate
	case r.Simple != nil:
		return r.Simple.Timestamp
	}
	return 0
}

// LoadManager is the class of the broker's load manager, "" if it does not say.
func (r BrokerReport) LoadManager() string {
	switch {
	case r.Local != nil:
		return r.Local.LoadManagerClassName
	case r.Simple != nil:
		return r.Simple.LoadManagerClassName
	}
	return ""
}

// Addresses are the web service addresses that the broker gives for itself, http://host:port.
func (r BrokerReport) Addresses() (plain, tls string) {
	switch {
	case r.Local != nil:
		return r.Local.WebServiceURL, r.Local.WebServiceURLTLS
	case r.Simple != nil:
		return r.Simple.WebServiceURL, r.Simple.WebServiceURLTLS
	}
	return "", ""
}

// MarshalJSON encodes the report as Pulsar does; an empty one is null.
func (r BrokerReport) MarshalJSON() ([]byte, error) {
	switch {
	case r.Local != nil:
		return json.Marshal(r.Local)
	case r.Simple != nil:
		return json.Marshal(r.Simple)
	}
	return []byte("null"), nil
}

// UnmarshalJSON is DecodeReport.
func (r *BrokerReport) UnmarshalJSON(document []byte) (err error) {
	*r, err = DecodeReport(document)
	return err
}
