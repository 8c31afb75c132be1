package main

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/alerts"
)

// runAway makes the busiest topic that has a bundle to itself need more than any broker's link, and returns its name.
func (r *demoRig) runAway() (topic string) {
	err := r.cluster.With(r.Context(), func(c *simulate.Cluster) {
		all, err := c.TopicFigures(demoCongested)
		snap := c.Snapshot()
		all = slices.DeleteFunc(all, func(t simulate.TopicFigures) bool {
			return snap.Bundles[snap.BundleIndex(t.Bundle)].Stats.Topics != 1
		})
		if err != nil || len(all) == 0 {
			r.Errorf("no bundle of one topic: %v", err)
			return
		}
		t := slices.MaxFunc(all, func(a, b simulate.TopicFigures) int {
			return cmp.Compare(a.Stats.MsgThroughputIn, b.Stats.MsgThroughputIn)
		})
		topic = t.Name
		if err := c.Scale(t.Bundle, 0.6*demoLinkKbit*1000/8/t.Stats.MsgThroughputIn); err != nil {
			r.Error(err)
		}
	})
	if err != nil || topic == "" {
		r.Fatal(err)
	}
	return topic
}

func TestARunawayTopicIsNamedEverywhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDemoRig(t, 1).start()
		time.Sleep(3 * time.Minute)
		topic := d.runAway()
		named, command := "Topic "+strings.TrimPrefix(topic, "persistent://"), "set-publish-rate "+topic
		var posts []string
		var last status.Now
		webhook, at := alerts.Memory{}, time.Now()
		for i, n := range d.watch(150 * time.Second) {
			texts, _ := webhook.Messages(&n, at.Add(time.Duration(i)*time.Second))
			posts, last = append(posts, texts...), n
		}
		if !strings.HasPrefix(last.Detail, named+" grew from") || !strings.Contains(last.Detail, "-writer-0 at 192.0.2.") ||
			strings.Contains(last.Detail, "add ") {
			t.Errorf("the verdict is: %s %s", last.Verdict, last.Detail)
		}
		if all := strings.Join(posts, "\n"); len(posts) < 2 || !strings.Contains(posts[1], named) ||
			strings.Count(all, command) != 1 {
			t.Errorf("the webhook has posted:\n%s", all)
		}
		plan := d.command("plan")
		if lines := strings.Split(plan, "\n"); !strings.HasPrefix(lines[1], named) || !strings.Contains(plan, command) ||
			!strings.Contains(plan, "Side effect: ") {
			t.Errorf("the plan is:\n%s", plan)
		}
		var list struct {
			Incidents []struct {
				ID      string
				Culprit *culprit.Finding
			}
		}
		d.get("", "incidents", &list)
		x := list.Incidents[0]
		_, export := d.request("", http.MethodGet, "/api/v1/incidents/"+x.ID+"/report", "")
		story := d.command("explain", x.ID)
		summary, _, _ := strings.Cut(story, "\n")
		if !strings.HasPrefix(x.Culprit.Headline(), named+" grew from") || !strings.Contains(summary, x.Culprit.Text) ||
			!strings.Contains(story, command) || !strings.Contains(string(export), x.Culprit.Text) {
			t.Errorf("the incident has the culprit %+v, and reads:\n%s", x.Culprit, story)
		}
	})
}

func TestABundleThatGrowsSoonAfterItsMoveIsNamed(t *testing.T) {
	for _, gap := range []time.Duration{12 * time.Second, 23 * time.Second, 35 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			d := newDemoRig(t, 1).launch()
			time.Sleep(gap) // the first plan has moved it
			d.press("Make a bundle hot")
			time.Sleep(75 * time.Second)
			log := d.command("log", "--kind", "incident")
			if !strings.Contains(log, "iot/sensors") || !strings.Contains(log, " grew from") {
				t.Errorf("after %v, the incidents are:\n%s", gap, log)
			}
		})
	}
}

func TestUniformGrowthBlamesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDemoRig(t, 1).start()
		time.Sleep(3 * time.Minute)
		if err := d.cluster.With(t.Context(), func(c *simulate.Cluster) {
			for _, namespace := range []string{"shop/orders", "shop/clicks", "iot/sensors"} {
				if err := c.Scale(namespace, 2.5); err != nil {
					t.Error(err)
				}
			}
		}); err != nil {
			t.Fatal(err)
		}
		alike := false
		for _, n := range d.watch(90 * time.Second) {
			if alike = alike || strings.HasPrefix(n.Detail, "All traffic grew alike"); strings.Contains(n.Detail, " grew from") {
				t.Fatalf("somebody is blamed: %s %s", n.Verdict, n.Detail)
			}
		}
		if !alike {
			t.Error("no verdict has said that all traffic grew alike")
		}
	})
}

func TestFromAHotBundleToItsProducerInABrowser(t *testing.T) {
	t.Parallel()
	s, script := sit(t), axe(t)
	s.open("#/now")
	s.reads("Balanced")
	s.reads("ended after") // the overload that the demo begins with
	s.button("Make a bundle hot")
	s.text("#answer")
	s.open("#/incidents")
	s.click(`//li[following-sibling::li][contains(., "iot/sensors") and contains(., "grew from")]//a`)
	const link = `.contributors a[href^="#/topics/"]`
	topic := s.text(link)
	s.fitsBothWidths("culprit-incident")
	s.click(`//*[@class="contributors"]//a[starts-with(@href, "#/topics/")]`)
	s.reads("sensors-writer-0")
	if heading := s.text("h1"); heading != "persistent://"+topic || !strings.HasPrefix(topic, "iot/sensors/") {
		t.Errorf("the link to %s has led to %s", topic, heading)
	}
	s.reads("192.0.2.")
	s.fitsBothWidths("culprit-topic")
	const headerIsOneLine = `document.querySelector("header").offsetHeight < 2 * document.querySelector("#q").offsetHeight`
	if !get(s, "measure the header", chromedp.Evaluate[bool](headerIsOneLine)) {
		t.Error("the header wraps at 1,280 pixels")
	}
	s.accessible(script)

	s.click(`//a[.="All topics"]`)
	s.reads("Entries/s")
	s.fitsBothWidths("culprit-topics")
	s.accessible(script)
	s.open("#/search?q=" + strings.TrimPrefix(topic, "iot/"))
	s.click(`//li[contains(., "topic, ")]/a[.="` + topic + `"]`)
	s.reads("sensors-writer-0")
}
