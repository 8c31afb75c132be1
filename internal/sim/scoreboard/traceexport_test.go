package scoreboard

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func answer(result string) string {
	return `{"status":"success","data":{"resultType":"matrix","result":[` + result + `]}}`
}

func TestReadTraceAcceptsExports(t *testing.T) {
	want := Trace{Names: []string{"a", "b"}, Series: [][]float64{{1200, 1300, 1400}, {5, 5, 7}}, Step: time.Minute}
	for name, text := range map[string]string{
		"units": `"Time","a","b"` + "\n2026-03-01 10:00:00,1.20 K msg/s,5 msg/s\n2026-03-01 10:01:00,1.30K mps,300 mpm\n" +
			"2026-03-01 10:02:00,1400,7 ops/s",
		"for Excel": "sep=;\r\nTime;a;b;Total\r\n1772359200000;1.200;5,0;0\r\n1772359260000;1.300;5;0\r\n" +
			"1772359320000;1 400;7;0",
		"newest first": "Traffic\nTime,a,b\n3/1/2026 12:01 AM,\"1,400.0\",7\n3/1/2026 12:00 AM,\"1,300\",5\n" +
			"2/28/2026 11:59 PM,1200,5\nTotal,1,1",
		"day first": "Zeit\ta\tb\n01/03/2026 23:59\t1200\t5\n02/03/2026 00:00\t1300\t5\n02/03/2026 00:01\t1400\t7",
		"zones": "Time,a,b\n2026-03-01T10:00:00Z,1200,5\n2026-03-01T11:01:01+01:00,1300,5\n" +
			"2026-03-01 06:32:00 -0330,1400,7",
		"remarks":    "Time,a,b,note\n-,msg/s,msg/s,-\n10:00,1200,5,ok\n10:01,1300,5,\n10:02,1400,7,peak",
		"units line": "Time,a,b\n,msg/s,msg/min\n10:00,1200,300\n10:01,1300,300\n10:02,1400,7 msg/s",
		"gaps":       "Time,a,b\n23:59,1200,\n00:00,null,5\n00:01,1400,7",
		"transposed": "\"Field\",2026-03-01 10:00:00,2026-03-01 10:01:00,2026-03-01 10:02:00\na,1.2K,n/a,1400\nb,5,5,7",
		"moved topic": `Time,"{instance=""x"", topic=""a""}","{instance=""y"", topic=""a""}",b` +
			"\n10:00,1200,,5\n10:01,1300,0,5\n10:02,,1400,7",
		"table": "Time,instance,topic,partition,Value\n10:00,x,a,-1,1200\n10:02,y,a,-1,1400\n10:00,x,b,-1,5\n" +
			"10:01,x,b,-1,5\n10:02,x,b,-1,7",
		"series as rows": "Series;Time;Value\na;10:00;1200\na;10:02;1400\nb;10:01;5\nb;10:02;7",
		"range query": answer(`{"metric":{"topic":"a","instance":"x"},"values":[[1772359200.5,"1200"]]},` +
			`{"metric":{"topic":"a","instance":"y"},"values":[[1772359320.5,"1400"]]},` +
			`{"metric":{"topic":"b"},"values":[[1772359200.5,"NaN"],[1772359260.5,"5.000"],[1772359320.5,"7"]]}`),
		"promtool": `[{"metric":{"bundle":"a"},"values":[[0,1200],[120,1400]]},` +
			`{"metric":{"topic":"b"},"values":[[60,"5"],[120,"7"]]}]`,
	} {
		got, err := ReadTrace(strings.NewReader(text))
		got.Warnings = nil
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
}

func TestTraceValuesWithUnits(t *testing.T) {
	for cell, want := range map[string]float64{"1.5 MB/s": 1.5e6, "2 KiB/s": 2048, "8 Mb/s": 1e6, "16 kbps": 2000,
		"500 mB/s": 0.5, "3 B": 3, "2.5 Mil": 2.5e6, "1M msg/s": 1e6, "120 msg/min": 2, "1.200": 1.2, "1e3": 1000,
		"1'200": 1200, `"1,234,567"`: 1234567, `"1.234,5"`: 1234.5, "4 req/s": 4} {
		got, err := ReadTrace(strings.NewReader("a,0," + cell))
		if bytes := strings.ContainsAny(cell, "Bb"); err != nil || got.Series[0][1] != want || got.Bytes != bytes {
			t.Errorf("%s: %+v, %v", cell, got, err)
		}
	}
}

func TestHeadingsGiveUnits(t *testing.T) {
	for text, want := range map[string]float64{
		"Time,orders (MB/s)\n10:00,10\n10:01,10":         1e7,
		"Time,orders (MB/s)\n10:00,10 kB/s\n10:01,10":    1e4,
		"Time,topic,Value [kbps]\n10:00,a,8\n10:01,a,8":  1000,
		"orders (msg/min),600,600":                       10,
		"Time,shop/orders,b (m)\n10:00,10,1\n10:01,10,1": 10,
	} {
		got, err := ReadTrace(strings.NewReader(text))
		if err != nil || got.Series[0][0] != want || got.Bytes != (want > 10) {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
}

func TestTopicHasNoTrafficBeforeAndAfterItExists(t *testing.T) {
	got, err := ReadTrace(strings.NewReader("Time,a,b\n10:00,5,\n10:05,5,\n10:10,5,7\n10:15,,7\n10:20,,"))
	if diff := cmp.Diff([][]float64{{5, 5, 5, 0, 0}, {0, 0, 7, 7, 7}}, got.Series); err != nil || diff != "" ||
		!strings.Contains(fmt.Sprint(got.Warnings), "outside that time: 2 of 2") {
		t.Errorf("%v, %q (-want +got):\n%s", err, got.Warnings, diff)
	}
}

func TestTraceWarnsOfWhatItSkipsOrFills(t *testing.T) {
	for text, want := range map[string]string{
		"orders,n/a,n/a,n/a\npay,5,6,7":                                  `"orders" is skipped: it has no values`,
		"orders,x,y,z\npay,5,6,7":                                        `Line 1 ("orders,x,y,z") is skipped`,
		"a,1,,,4\nb,1,2,3,":                                              "3 of 8, up to 2 in a row",
		"Time,a\n10:00,1\n10:01,1\n10:05,2":                              "3 of 6, up to 3 in a row",
		"Time,a,Total\n10:00,1,1\n10:01,1,1":                             `Column 3 ("Total") is skipped`,
		`{"warnings":["down"],"result":[{"values":[[0,"1"],[60,"1"]]}]}`: `The server warned: "down"`,
		"Time,pulsar_msg_backlog\n10:00,1\n10:01,1":                      "is not a rate",
		"Time,a,a\n1:00,1,2\n1:05,1,2\n1:10,1,\n1:15,1,":                 "several series at 2 times",
	} {
		got, err := ReadTrace(strings.NewReader(text))
		if !strings.Contains(fmt.Sprint(got.Warnings), want) {
			t.Errorf("%q: warnings %q, error %v, want %q", text, got.Warnings, err, want)
		}
	}
}

func TestReadTraceRefusesUnclearExports(t *testing.T) {
	const values = `"values":[[0,"1"],[60,"2"]]}`
	for _, c := range [][2]string{
		{"orders;1.200;1.300\npay;950;980", `line 1: column 2 is "1.200": it is ambiguous; write 1200 or 1.2000`},
		{"Time,a\n10:00,1\n10:01,1\n10:01,2", `line 4: the time "10:01" is already on line 3`},
		{"Time,a\n10:00,1\n10:05,1\n10:10,1\n10:17,2", "usual step is 5m"},
		{"Time,a\n10:00,1\nsoon,1", `line 3: column 1 is "soon"`},
		{"Time,a\n10:00,1", "fewer than 2 times"},
		{"Time,a,b\n10:00,1,2\n10:01,1,200,2", "line 3 has 4 columns"},
		{"Time,a\n10:00,1 msg/s\n10:01,1 MB/s", "either messages or bytes"},
		{"Time,a\n10:00,12 ms\n10:01,1", `line 2: column 2 is "12 ms"`},
		{"Time,a\n10:00,12%\n10:01,1", `line 2: column 2 is "12%"`},
		{"Time,a,a\n10:00,1,1\n10:01,1,1", `column 3: "a" has several series`},
		{"Time 1,a,Time 2,b\n10:00,1,5,1\n10:01,1,6,1", "column 3 is a second time column"},
		{"Time,topic,in,out\n10:00,a,1,1\n10:01,a,1,1", "2 columns have numbers"},
		{"Time,a\n1970-01-02 00:00:00,1\n2026-03-01 10:00:00,1\n2026-03-01 10:00:01,1", "more than 100000 steps"},
		{"Field,10:00,10:01\na,1,2,3", `line 2: "a" has 3 values, but line 1 has 2`},
		{answer(""), "no series"},
		{answer(`{"metric":{},"value":[0,"1"]}`), "not the answer to a range query"},
		{answer(`{"metric":{"__name__":"pulsar_in_bytes_total"},` + values), "is a counter"},
		{answer(`{"values":[[0,"1"],[60,"+Inf"]]}`), "has the point"},
		{answer(`{"metric":{"topic":"a","replica":"1"},` + values + `,{"metric":{"topic":"a"},` + values), "max by (topic)"},
		{`{"status":"error","error":"too many samples"}`, `failed with "too many samples"`},
		{"{\"status\":\"success\",\n\"data\":{", "line 2: invalid JSON"},
	} {
		if _, err := ReadTrace(strings.NewReader(c[0])); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%q: error %v, want %q", c[0], err, c[1])
		}
	}
}
