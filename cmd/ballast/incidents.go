package main

import (
	"slices"

	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/status/incidentlog"
)

// latestVersions removes the records of incidents that a later record has replaced.
func latestVersions(records []leader.Stored) []leader.Stored {
	var list incidentlog.List
	for i := range records {
		list.Add(&records[i].Record)
	}
	return slices.DeleteFunc(records, func(r leader.Stored) bool { return list.Outdated(&r.Record) })
}
