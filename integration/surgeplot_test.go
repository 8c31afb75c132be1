//go:build integration

package integration

import (
	"fmt"
	"html"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// writeSurgePlot writes the runs to surge.svg and surge.csv in dir.
func writeSurgePlot(t *testing.T, dir, resource string, pulsar, ballast surgeRun) {
	t.Helper()
	data := "balancer,seconds,utilization\n"
	for _, run := range []surgeRun{pulsar, ballast} {
		for _, p := range run.points {
			data += fmt.Sprintf("%s,%.1f,%.3f\n", run.balancer, p.at.Seconds(), p.busiest)
		}
	}
	for name, text := range map[string]string{"surge.csv": data, "surge.svg": surgePlot(resource, pulsar, ballast)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Error(err)
		}
	}
}

// surgePlot has no background, and only colors that are legible on both white and black.
func surgePlot(resource string, pulsar, ballast surgeRun) string {
	const left, right, top, bottom, gray = 50.0, 700.0, 70.0, 270.0, "#768390"
	highest := 1.0
	for _, run := range []surgeRun{pulsar, ballast} {
		for _, p := range run.points {
			highest = max(highest, math.Ceil(4*p.busiest)/4)
		}
	}
	x := func(at time.Duration) float64 {
		return left + (right-left)*(at+predictionCalm).Seconds()/(predictionCalm+surgeCap).Seconds()
	}
	y := func(utilization float64) float64 { return bottom - (bottom-top)*utilization/highest }
	var b strings.Builder
	text := func(x, y float64, attributes, words string) {
		fmt.Fprintf(&b, `<text x="%.1f" y="%.1f" %s>%s</text>`+"\n", x, y, attributes, html.EscapeString(words))
	}
	line := func(path, color, attributes string) {
		fmt.Fprintf(&b, `<path d="%s" fill="none" stroke="%s" %s/>`+"\n", path, color, attributes)
	}
	level := func(utilization float64) string { return fmt.Sprintf("M%.0f %.1fH%.0f", left, y(utilization), right) }

	title := resource + " utilization of the busiest of three brokers"
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="720" height="315" viewBox="0 0 720 315" role="img" `+
		`font-family="sans-serif" font-size="13" fill="%s">`+"\n<title>%s</title>\n", gray, title)
	text(left, 16, `font-weight="bold"`, title)
	for u := 0.0; u <= highest; u += 0.25 {
		line(level(u), gray, `stroke-opacity="0.25"`)
		text(left-8, y(u)+4, `text-anchor="end"`, fmt.Sprintf("%.0f%%", 100*u))
	}
	line(level(overloadLevel), gray, `stroke-dasharray="2 3"`)
	text(left+2, y(overloadLevel)-4, "", "overload")
	for at := -predictionCalm; at <= surgeCap; at += time.Minute {
		text(x(at), bottom+18, `text-anchor="middle"`, fmt.Sprint(at.Minutes()))
	}
	text((left+right)/2, bottom+38, `text-anchor="middle"`, "Minutes since the surge began")
	for i, run := range []surgeRun{pulsar, ballast} {
		color, style := "#d1650f", `stroke-width="2" stroke-dasharray="6 3"`
		if i == 1 {
			color, style = "#2f7fe8", `stroke-width="2" stroke-linejoin="round"`
		}
		var points []string
		for _, p := range run.points {
			points = append(points, fmt.Sprintf("%.1f %.1f", x(p.at), y(p.busiest)))
		}
		line("M"+strings.Join(points, "L"), color, style)
		row := 36 + 18*float64(i)
		line(fmt.Sprintf("M%.0f %.0fh24", left, row-4), color, style)
		text(left+32, row, `fill="`+color+`"`, run.balancer+": "+run.summary())
	}
	return b.String() + "</svg>\n"
}
