package replayreport

import (
	"time"

	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// brokerRow is a replay.BrokerUsage in words.
type brokerRow struct{ Name, Mean, Peak, Resource, When, Overload string }

func (r Report) brokerRows() (rows []brokerRow) {
	for _, b := range r.BusiestBrokers {
		rows = append(rows, brokerRow{r.broker(b.Broker), units.Percent(b.MeanUtilization), units.Percent(b.PeakUtilization),
			resourceLabels[b.Resource], b.PeakAt.Round(time.Minute).Format(day + clock), minutes(b.OverloadMinutes)})
	}
	return rows
}

// broker returns a broker's name without the domain and port that the busiest brokers share.
func (r Report) broker(id string) string {
	var ids []string
	for _, b := range r.BusiestBrokers {
		ids = append(ids, b.Broker)
	}
	return name(brokername.Of(ids).Short(id))
}
