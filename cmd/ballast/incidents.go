package main

import (
	"slices"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/status/incidentlog"
)

// latestVersions removes the records of incidents that a later record has replaced.
func latestVersions[T any](records []T, of func(*T) *engine.Record) []T {
	var list incidentlog.List
	for i := range records {
		list.Add(of(&records[i]))
	}
	return slices.DeleteFunc(records, func(r T) bool { return list.Outdated(of(&r)) })
}
