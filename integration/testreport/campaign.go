package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/integration/campaign"
)

// campaignPath is where the campaign's results are kept, without .json and .md.
const campaignPath = "bin/campaign"

// productPaths are git's pathspecs for all that decides how the program behaves.
var productPaths = []string{"*.go", "go.mod", "go.sum", "*.avsc", ":!*_test.go", ":!*/testdata/*", ":!integration",
	":!docs", ":!deploy", ":!internal/sim/chaos"}

// productCommit returns the last commit that changed the product. It fails if the product has uncommitted changes.
func productCommit(root string) (string, error) {
	git := func(args ...string) (string, error) {
		out, err := exec.Command("git", slices.Concat([]string{"-C", root}, args, []string{"--"}, productPaths)...).Output()
		if err != nil {
			return "", fmt.Errorf("git %s: %w", args[0], err)
		}
		return strings.TrimSpace(string(out)), nil
	}
	changes, err := git("status", "--porcelain")
	if err != nil {
		return "", err
	}
	if changes != "" {
		return "", fmt.Errorf("the campaign names the commit that it measures: commit these changes first:\n%s", changes)
	}
	return git("log", "-1", "--abbrev=12", "--format=%h")
}

// openCampaigns returns a ledger for each group that is a campaign, by its index. Call it before building the program.
func openCampaigns(groups []group) (map[int]*campaign.Ledger, error) {
	ledgers := map[int]*campaign.Ledger{}
	for i, g := range groups {
		if !g.campaign {
			continue
		}
		if len(ledgers) > 0 {
			return nil, errors.New("the campaign runs on one version of Pulsar at a time: name one in VERSION")
		}
		if os.Getenv("BALLAST_BINARY") != "" {
			return nil, errors.New("the campaign builds the commit that it measures: unset BALLAST_BINARY")
		}
		commit, err := productCommit(".")
		if err != nil {
			return nil, err
		}
		subject := campaign.Subject{Commit: commit, Pulsar: cmp.Or(g.version, defaultVersion)}
		if ledgers[i], err = campaign.Open(campaignPath+".json", subject); err != nil {
			return nil, err
		}
	}
	return ledgers, nil
}

// runCampaign plays each missing run in a `go test` of its own, and writes the table.
func runCampaign(ctx context.Context, ledger *campaign.Ledger, g group, env []string, k *keeper) error {
	err := ledger.Play(func(run campaign.Run) (campaign.Result, error) {
		name := "TestCampaign/" + run.String()
		g.pattern = "^TestCampaign$/^" + run.String() + "$"
		fmt.Fprintln(k.out, "RUN", name)
		failure := runGroup(ctx, g, env, k)
		t := k.take(name)
		if ctx.Err() != nil || t == nil { // interrupted, or the tests do not build
			return campaign.Result{}, cmp.Or(ctx.Err(), failure, errors.New("there is no such subtest"))
		}
		result := resultOf(t)
		if result.Void() {
			fmt.Fprintln(k.out, "VOID", name, "ran on a saturated host, so both sides are repeated")
		}
		return result, nil
	})
	written := os.WriteFile(campaignPath+".md", []byte(ledger.Table()), 0o644)
	return errors.Join(cmp.Or(err, ledger.Err()), written)
}

func resultOf(t *test) campaign.Result {
	figures := map[string]string{}
	for _, f := range t.figures {
		figures[f.name] = f.value
	}
	return campaign.ResultOf(t.outcome, figures)
}
