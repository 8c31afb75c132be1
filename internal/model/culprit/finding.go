package culprit

import (
	"fmt"
	"strings"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/util/plaintext"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Finding is an attribution as every display shows it. The methods accept nil, which says nothing.
type Finding struct {
	Attribution
	// Text is the answer in a sentence or two; "" if the readings single out nobody, and do not show how traffic changed.
	Text   string  `json:"text,omitempty"`
	Advice *Advice `json:"advice,omitempty"` // set only if no move can help

	catchingUp bool // nothing grew, and the catch-up has begun, so no later reading shows the cause
}

// FindingOf words an attribution. It returns nil for nil.
func FindingOf(a *Attribution) *Finding {
	if a == nil {
		return nil
	}
	return &Finding{Attribution: *a, Text: headline(a)}
}

// Headline returns Text.
func (f *Finding) Headline() string {
	if f == nil {
		return ""
	}
	return f.Text
}

// Culprit returns the contributor that Text names, or nil.
func (f *Finding) Culprit() *Contributor {
	if f == nil {
		return nil
	}
	return culpritOf(&f.Attribution)
}

func culpritOf(a *Attribution) *Contributor {
	if len(a.Contributors) > 0 &&
		(a.Pattern == PatternConcentrated || a.Contributors[0].During >= dominant*a.During) {
		return &a.Contributors[0]
	}
	return nil
}

func headline(a *Attribution) string {
	var sentences []string
	switch a.Pattern {
	case PatternUniform:
		return "All traffic grew alike, " + change(a.Measure, a.Before, a.During) + "."
	case PatternSteady:
		sentences = append(sentences, "No topic or namespace grew.")
	case PatternArrived:
		sentences = append(sentences, "Bundles from other brokers brought "+units.Percent(a.Arrived)+" of the traffic.")
	default:
	}
	if c := culpritOf(a); c != nil {
		text := subject(c) + " " + predicate(a, c)
		if c.Reads && len(c.Subscriptions) > 0 {
			text += ", read " + mostly(c.SubscriptionCount) + "by subscription " + named(c.Subscriptions[0])
		} else if !c.Reads && len(c.Producers) > 0 {
			text += ", sent " + mostly(c.ProducerCount) + "by producer " + named(c.Producers[0])
		}
		sentences = append(sentences, text+".")
	}
	return strings.Join(sentences, " ")
}

// mostly qualifies the busiest of several clients, which need not have the majority.
func mostly(clients int) string {
	if clients > 1 {
		return "most "
	}
	return ""
}

func subject(c *Contributor) string {
	if c.Topic == "" {
		return "Namespace " + plaintext.Abridged(c.Namespace)
	}
	return "Topic " + topicName(c)
}

func topicName(c *Contributor) string {
	return plaintext.Abridged(strings.TrimPrefix(c.Topic, "persistent://"))
}

// unbatched is the mean batch size below which messages count as not batched.
const unbatched = 1.5

func isUnbatched(a *Attribution, c *Contributor) bool {
	return a.Measure == MeasureEntries && c.Batch > 0 && c.Batch < unbatched
}

func predicate(a *Attribution, c *Contributor) string {
	text := "grew " + change(a.Measure, c.Before, c.During)
	if a.Pattern != PatternConcentrated {
		text = fmt.Sprintf("carries %s of the broker's traffic (%s)", units.Percent(c.During/a.During),
			rate(a.Measure, c.During))
	}
	if isUnbatched(a, c) {
		text += " without batching"
	}
	return text
}

func change(m TrafficMeasure, before, during float64) string {
	if m == MeasureEntries {
		return "from " + units.Digits(before) + " to " + rate(m, during)
	}
	return "from " + units.Rate(before) + " to " + rate(m, during)
}

func rate(m TrafficMeasure, x float64) string {
	switch m {
	case MeasureEntries:
		return units.Digits(x) + " entries/s"
	case MeasureBytesIn:
		return units.Rate(x) + " inbound"
	default:
		return units.Rate(x)
	}
}

func named(c Client) string {
	if c.Address == "" {
		return plaintext.Abridged(c.Name)
	}
	return plaintext.Abridged(c.Name) + " at " + plaintext.Name(c.Address)
}

// Details returns some sentences for each contributor, with its busiest clients.
func (f *Finding) Details() (all []string) {
	if f == nil {
		return nil
	}
	for i := range f.Contributors {
		c := &f.Contributors[i]
		text := subject(c)
		if c.PartitionsHere > 0 {
			text += ", with " + units.Count(c.PartitionsHere, cluster.PartNoun(c.Topic)) + " on this broker,"
		}
		all = append(all, text+" "+predicate(&f.Attribution, c)+"."+clientList("Producers", c.Producers, c.ProducerCount)+
			clientList("Subscriptions", c.Subscriptions, c.SubscriptionCount))
	}
	return all
}

func clientList(label string, clients []Client, connected int) string {
	if connected == 0 {
		return ""
	}
	if len(clients) == 0 {
		return fmt.Sprintf(" %s: %d, which the broker's statistics do not rank yet.", label, connected)
	}
	var parts []string
	for _, c := range clients {
		if c.Bytes > 0 {
			parts = append(parts, named(c)+" ("+units.Rate(c.Bytes)+")")
		} else {
			parts = append(parts, named(c))
		}
	}
	if others := connected - len(clients); others > 0 {
		parts = append(parts, units.Count(others, "other"))
	}
	return " " + label + ": " + strings.Join(parts, ", ") + "."
}

// Keep returns the finding that a time of trouble should keep, given the one so far and the latest. Either may be nil.
// Once it is settled, as by the first move, later readings show the relief and the catch-up rather than the cause, so
// they can only add clients and advice to a finding of growth. If trouble began without growth, all traffic grows alike
// when its clients catch up.
func Keep(kept, latest *Finding, settled bool) *Finding {
	switch {
	case kept == nil:
		return latest
	case latest == nil, kept.catchingUp:
		return kept
	case kept.Pattern == PatternSteady && latest.Pattern == PatternUniform:
		final := *kept
		final.catchingUp = true
		return &final
	case !Conclusive(&kept.Attribution) && (latest.Text != "" || kept.Text == "") && latest.Pattern != PatternUnknown,
		!settled && (Conclusive(&latest.Attribution) || !Conclusive(&kept.Attribution)):
		return latest
	}
	was, is := kept.Culprit(), latest.Culprit()
	if was == nil || is == nil || was.Namespace != is.Namespace || was.Topic != is.Topic || was.Reads != is.Reads {
		return kept
	}
	next := *kept
	if len(is.Producers)+len(is.Subscriptions) > len(was.Producers)+len(was.Subscriptions) {
		next.Contributors = append([]Contributor(nil), kept.Contributors...)
		c := &next.Contributors[0]
		c.Producers, c.Subscriptions, c.Partitions = is.Producers, is.Subscriptions, is.Partitions
		c.ProducerCount, c.SubscriptionCount = is.ProducerCount, is.SubscriptionCount
		next.Text = headline(&next.Attribution)
	}
	if next.Advice == nil {
		next.Advice = latest.Advice
	}
	return &next
}

// Key changes when a finding says something new, and not with its figures.
func (f *Finding) Key() string {
	if f == nil {
		return ""
	}
	key := fmt.Sprint(f.Pattern, f.Advice != nil)
	if c := f.Culprit(); c != nil {
		key += fmt.Sprint(c.Namespace, c.Topic, len(c.Producers), len(c.Subscriptions))
	}
	return key
}
