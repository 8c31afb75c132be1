package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/topicrank"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/ui/apiclient"
)

// apiPage is the most rows that the API returns at once.
const apiPage = 1000

func (a *app) apiBundles(ctx context.Context, f bundleFilter) (d bundlesDocument, err error) {
	if f.sort == "short" || f.sort == "long" {
		return d, needsPulsar("ballast bundles --sort " + f.sort)
	}
	_, err = a.api.now(ctx)
	if ids := a.idsByAPI(ctx); err == nil && len(ids) > 0 {
		err = inspect.Registered("--broker", f.broker, ids)
	}
	for more := true; more && err == nil; {
		var page bundlesDocument
		err = a.api.Get(ctx, &page, "bundles", "broker", f.broker, "search", f.namespace, "sort", "name",
			"offset", strconv.Itoa(len(d.Bundles)), "limit", strconv.Itoa(apiPage))
		d.Bundles, more = append(d.Bundles, page.Bundles...), len(page.Bundles) == apiPage
	}
	// A split between two pages repeats a row.
	d.Bundles = slices.CompactFunc(d.Bundles, func(x, y loadreport.Bundle) bool { return x.Name == y.Name })
	return d, err
}

func (a *app) apiTopics(ctx context.Context, q topicrank.Query) error {
	a.idsByAPI(ctx)
	if q.Topic != "" {
		if q.Broker+q.Bundle+q.Namespace+q.Search != "" {
			return needsPulsar("ballast topics TOPIC with a filter")
		}
		var detail topicrank.Detail
		if err := a.api.Get(ctx, &detail, "topic", "name", q.Topic); err != nil {
			return err
		}
		return a.printTopic(&detail, q)
	}
	var list topicrank.List
	if err := a.api.Get(ctx, &list, "topics", "broker", q.Broker, "bundle", q.Bundle, "namespace", q.Namespace,
		"search", q.Search, "all", strconv.FormatBool(q.System), "sort", q.Sort,
		"limit", strconv.Itoa(min(cmp.Or(q.Limit, apiPage), apiPage))); err != nil {
		return err
	}
	if len(list.Topics) == apiPage && q.Limit != apiPage {
		a.api.logger.Warn(fmt.Sprintf("the API lists at most %d topics: narrow the list with --namespace", apiPage))
	}
	return a.printTopics(&list, q)
}

// apiPlan prints the instance's latest plan. Only the server can lay it out, because that takes its snapshot.
func (a *app) apiPlan(ctx context.Context, details bool) error {
	now, err := a.api.now(ctx)
	if err != nil {
		return err
	}
	var p status.Plan
	if err := a.api.Get(ctx, &p, "plan"); err != nil {
		return err
	}
	if a.output != "table" {
		err = a.encode(p)
	} else {
		var page struct{ Text string }
		if err = a.api.Get(ctx, &page, "plan/text", "details", strconv.FormatBool(details),
			"wide", strconv.FormatBool(a.wide), "columns", strconv.Itoa(a.width)); err == nil {
			_, err = io.WriteString(a.api.raw, page.Text)
		}
	}
	return cmp.Or(err, exitIf(p.Balance == status.Unknown || now.Silent != "" || now.State == "outage", exitError),
		exitIf(len(status.Pending(&p.Cycle))+len(now.Missing) > 0, exitPlanned))
}

func (a *app) apiLog(ctx context.Context, o logOptions) error {
	a.idsByAPI(ctx)
	log := a.api.Log(o.filter.Since)
	records, err := log.Read(ctx)
	if err != nil {
		return err
	}
	return a.printLog(ctx, o, records, log.Next)
}

func (a *app) apiExplain(ctx context.Context, subject string, since int64) ([]string, error) {
	a.idsByAPI(ctx)
	var d explained
	err := a.api.Get(ctx, &d, "explain", "what", subject, "from", strconv.FormatInt(since, 10))
	return d.Story, err
}

// apiGate asks the instance's gate until it opens or the wait is over.
func (a *app) apiGate(ctx context.Context, q inspect.Question) (*drain.Opening, error) {
	a.idsByAPI(ctx)
	for end := time.Now().Add(q.Wait); ; {
		g := new(drain.Opening)
		err := a.api.Get(ctx, g, "gate")
		if g.Want = max(g.Want, q.Want); g.Open && g.Brokers < q.Want {
			why := drain.GateFewBrokers.Because(plan.N("count", g.Brokers), plan.N("want", q.Want))
			g.Open, g.Why = false, []plan.LeftOut{{Why: why}}
		}
		if g.Open || inspect.Denied(err) || !time.Now().Before(end) {
			return g, err
		}
		if stopped := (cluster.SystemClock{}).Sleep(ctx, apiclient.PollInterval); stopped != nil {
			return nil, errors.Join(stopped, err)
		}
	}
}
