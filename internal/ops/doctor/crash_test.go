package doctor_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/ops/doctor"
)

func TestDoctorSaysHowLongACrashLasts(t *testing.T) {
	short := map[string]string{"zooKeeperSessionTimeoutMillis": "-1", "metadataStoreSessionTimeoutMillis": "10000"}
	for want, crash := range map[string]doctor.CrashFacts{
		"because Ballast reassigns":      {},
		"about 10s to 30s":               {Config: short, Obstacle: "it is off"},
		"cannot shorten that: it is off": {Obstacle: "it is off"},
	} {
		facts := healthy()
		facts.Crash = &crash
		found := doctor.Check(facts)
		says := func(f doctor.Finding) bool { return strings.Contains(f.Why.Readable(), want) }
		if !slices.ContainsFunc(found, says) || doctor.Worst(found) != doctor.OK {
			t.Errorf("no information says %q: %v", want, found)
		}
	}
}

func TestDoctorRecommendsSettingsThatShortenACrash(t *testing.T) {
	const modern, deprecated = "metadataStoreSessionTimeoutMillis", "zooKeeperSessionTimeoutMillis"
	for _, x := range []struct {
		config map[string]string
		want   string // "" = no broker setting
	}{
		{nil, "set " + modern + "=15000"},
		{map[string]string{deprecated: "30000", modern: "10000"}, "set " + deprecated + "=15000"},
		{map[string]string{deprecated: "-1", modern: "15000"}, ""},
	} {
		facts := healthy()
		facts.Crash = &doctor.CrashFacts{Config: x.config, Obstacle: "it is off"}
		found := doctor.Check(facts)
		i := slices.IndexFunc(found, func(f doctor.Finding) bool { return f.Why.Code == doctor.CrashLeftToPulsar.ID })
		if advice := found[i].Advice; !strings.Contains(advice, "keep-alive interval of 10s") ||
			!strings.Contains(advice, x.want) || strings.Contains(advice, "broker.conf") != (x.want != "") {
			t.Errorf("with %v, the advice is %q", x.config, advice)
		}
	}
}

func TestDoctorRecommendsABackoffForExtensibleBrokers(t *testing.T) {
	for class, want := range map[string]bool{"ExtensibleLoadManagerImpl": true, "ModularLoadManagerImpl": false} {
		facts := healthy()
		facts.Crash = &doctor.CrashFacts{Config: map[string]string{"loadManagerClassName": class}, Obstacle: "it is off"}
		found := doctor.Check(facts)
		x := found[slices.IndexFunc(found, func(f doctor.Finding) bool { return f.Why.Code == doctor.CrashLeftToPulsar.ID })]
		if strings.Contains(x.Advice, "brokerClient_max") != want || strings.Contains(x.Why.Readable(), "to 2m") != want {
			t.Errorf("%s: %s: %s", class, x.Why.Readable(), x.Advice)
		}
	}
}
