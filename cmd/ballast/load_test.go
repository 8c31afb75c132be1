package main

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics/event"
)

// TestNoReport: a broker that gives no load report is shown with why.
func TestNoReport(t *testing.T) {
	for _, kind := range []migrate.Kind{migrate.Modular, migrate.Simple} {
		m, url := newManaged(t, kind)
		m.refused = "/admin/v2/broker-stats/load-report"
		id := strings.TrimPrefix(url, "http://")
		m.extra["/admin/v2/clusters"], m.extra["/admin/v2/brokers/c"] = `["c"]`, `["`+id+`"]`
		m.extra["/admin/v2/brokers/c/"+id+"/ownedNamespaces"] = `{}`
		c, err := admin.New(webclient.Options{URLs: []string{url}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		w := inspect.NewWatcher(&connect.Cluster{Admin: c, Logger: slog.New(slog.DiscardHandler)})
		p, err := w.Look(t.Context(), "", time.Second)
		if err != nil {
			t.Fatal(err)
		}
		if b := p.Brokers[0]; !strings.Contains(fmt.Sprint(b.Error), "403") || b.Document != nil {
			t.Errorf("%v: %+v", kind, b)
		}
	}
}

// TestReportOfAnother: what answers at a broker's address and is another broker is not shown as that broker.
func TestReportOfAnother(t *testing.T) {
	t.Parallel()
	m, url := newManaged(t, migrate.Modular)
	id := strings.TrimPrefix(url, "http://")
	report, err := event.Decode[event.LocalBrokerData]([]byte(m.reports[migrate.Modular]))
	if err != nil {
		t.Fatal(err)
	}
	report.WebServiceURL = "http://" + id
	m.reports[migrate.Modular] = string(mustJSON(report))
	m.extra["/admin/v2/brokers"] = `["a:8080","` + id + `"]`
	with := []string{"--admin-service-url", url, "--set", "ballastBrokerAddresses=a:8080=" + id}
	fails(t, nil, append([]string{"report", "a:8080"}, with...), "a:8080", "is that of "+id, "ballastBrokerAddresses",
		"REPORT_OF_ANOTHER")
	stdout, stderr, code := ballast(t, nil, append([]string{"brokers"}, with...)...)
	if code != exitOK || !strings.Contains(stdout, "a:8080: no load data") ||
		!strings.Contains(stdout, "ballastBrokerAddresses") {
		t.Errorf("brokers: exit %d, %s%s", code, stdout, stderr)
	}
	stdout, stderr, code = ballast(t, nil, append([]string{"monitor", "-n", "1"}, with...)...)
	if code != exitOK || !strings.Contains(stdout, "No load data for broker a:8080") ||
		strings.Contains(stdout, "Broker Data for a:8080") || !strings.Contains(stdout, "Broker Data for "+id) {
		t.Errorf("monitor: exit %d, %s%s", code, stdout, stderr)
	}
	if stdout, stderr, code := ballast(t, nil, append([]string{"report", id}, with...)...); code != exitOK {
		t.Errorf("the broker itself: exit %d, %s%s", code, stdout, stderr)
	}
}
