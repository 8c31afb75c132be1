// Command writeunload prints the intent to unload a single topic, as this code stores it, for topicunload_test.go.
package main

import (
	"fmt"
	"log"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

func main() {
	d := plan.Decision{Action: plan.Unload, Bundle: "BUNDLE", Topic: "persistent://shop/orders/t", Source: "OWNER"}
	payload, err := engine.EncodeRecord(engine.Record{Version: engine.RecordVersion, Kind: engine.KindIntent, Epoch: 1,
		Seq: 1, Decision: &d})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(payload))
}
