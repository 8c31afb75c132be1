//go:build integration

package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/topics"
)

// commandScenarios time the commands while the owner of the decision log, which is also their first address, is starved
// or frozen. They come last, because a frozen broker can lose its session and has to be restarted.
func (r *linkRig) commandScenarios() []scenario {
	c := r.base.c
	return []scenario{{"commands-starved", func(t *testing.T) {
		r.rest(t)
		victim := brokerOf(t, c, topics.Decisions)
		_, undo := victim.Throttle(t, 0.25)
		r.timeCommands(t, victim)
		undo()
		r.resume(t)
	}}, {"commands-frozen", func(t *testing.T) {
		r.rest(t)
		victim := brokerOf(t, c, topics.Decisions)
		victim.Pause(t)
		r.timeCommands(t, victim)
		victim.Start(t)
		r.resume(t)
	}}}
}

// timeCommands runs the commands at once, before the cluster has recovered.
func (r *linkRig) timeCommands(t *testing.T, victim *harness.Broker) {
	c := r.base.c
	admin, service := victim.AdminURL(), victim.ServiceURL()
	for _, b := range c.Brokers() {
		if b != victim {
			admin += "," + b.ID
			service += "," + strings.TrimPrefix(b.ServiceURL(), "pulsar://")
		}
	}
	type command struct {
		name    string
		limit   float64 // seconds
		args    []string
		program *program
		took    chan time.Duration
	}
	asJSON := []string{"-o", "json"}
	commands := []*command{{name: "brokers", limit: 10, args: asJSON}, {name: "plan", limit: 10, args: asJSON},
		{name: "doctor", limit: 10, args: asJSON}, {name: "restart-gate", limit: 10, args: asJSON},
		{name: "pause", limit: 30, args: []string{"--for", "1m"}}}
	r.begin("commands")
	for _, k := range commands {
		k.program = launch(t, nil, append([]string{k.name, "--admin-service-url", admin, "--service-url", service},
			k.args...)...)
		k.took = make(chan time.Duration, 1)
		go func(begun time.Time) {
			<-k.program.done
			k.took <- time.Since(begun)
		}(time.Now())
	}
	for _, k := range commands {
		code := k.program.wait(t)
		stdout, stderr := k.program.text()
		r.target(t, k.name+", s", (<-k.took).Seconds(), k.limit)
		t.Logf("%s exits with %d: %.400s\n%s", k.name, code, stdout, tail(stderr))
		switch {
		case k.name == "pause":
			if code != 0 && !strings.Contains(stderr, "pause") {
				t.Errorf("pause does not say what became of it: %s", stderr)
			}
		case stdout == "":
			t.Errorf("%s gives no answer: %s", k.name, stderr)
		case k.name == "restart-gate" && code == 0 && victim.State() == harness.Paused:
			t.Error("the gate is open beside a frozen broker")
		}
	}
}

// resume waits until clients are well and a leader has ended the pause.
func (r *linkRig) resume(t *testing.T) {
	r.catchUp(t, 3*time.Second)
	for end := time.Now().Add(time.Minute); ; r.watch(t, 2*time.Second) {
		_, stderr, code := run(t, r.base.c, "resume")
		if code == 0 || strings.Contains(stderr, "refused") { // the pause may have failed or expired
			return
		}
		if time.Now().After(end) {
			t.Fatalf("no leader answers: %s", stderr)
		}
	}
}
