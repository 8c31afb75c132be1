package brief

import (
	"os"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
)

func TestShortFormsUseTheNumbersOfTheirCodes(t *testing.T) {
	reference, err := os.ReadFile("../../../docs/reference/reason-codes.md")
	if err != nil {
		t.Fatal(err)
	}
	for code, template := range templates {
		_, rest, found := strings.Cut(string(reference), "| `"+code+"` |")
		full, _, _ := strings.Cut(rest, "\n")
		if words := len(strings.Fields(template)); !found || words > 16 {
			t.Errorf("%s has %d words; it exists: %t", code, words, found)
		}
		for _, name := range placeholder.FindAllString(template, -1) {
			if !strings.Contains(full, name+"}") && !strings.Contains(full, name+":") {
				t.Errorf("%s has no number %s}", code, name)
			}
		}
	}
}

func TestAReasonWithoutItsNumbersKeepsItsText(t *testing.T) {
	why := plan.Reason{Code: "EVEN", Text: "as stored"}
	if got := Of(why).Text; got != why.Text {
		t.Errorf("without numbers: %q", got)
	}
	why.Numbers = []plan.Number{plan.N("load", 104)}
	if got := Of(why).Text; !strings.HasSuffix(got, "at 1.04x its fair share") {
		t.Errorf("with numbers: %q", got)
	}
}
