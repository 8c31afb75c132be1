package alerts

import (
	"fmt"

	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/ui/incidentreport"
)

// incidentReports returns a message for each incident that this process has closed. An application's own lag is not
// announced.
func (w *Webhook) incidentReports(cluster string) (texts []string) {
	if w.Incidents == nil {
		return nil
	}
	for _, x := range w.Incidents() {
		if x.Kind != incident.Application {
			texts = append(texts, fmt.Sprintf("Pulsar cluster %s: Incident report: %s See `ballast explain %s`.", cluster,
				incidentreport.Summary(x), x.ID))
		}
	}
	return texts
}
