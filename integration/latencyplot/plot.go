package main

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// plot returns an SVG image. It has no background, and only colors that are legible on both white and black.
func plot(ballast, pulsar surge) string {
	const (
		left, right, top, bottom = 56.0, 700.0, 72.0, 270.0
		gray                     = "#768390"
		title                    = "Client latency (p99) while a surge saturates one broker's link"
	)
	decades := []string{"10ms", "100ms", "1s", "10s", "100s"}
	end := 30 * math.Ceil(max(ballast.end(), pulsar.end())/30)
	x := func(at float64) float64 { return left + (right-left)*(at+lead)/(end+lead) }
	y := func(latency float64) float64 {
		return bottom - (bottom-top)*math.Log10(min(max(latency, 0.01), 100)/0.01)/float64(len(decades)-1)
	}
	var b strings.Builder
	text := func(x, y float64, attributes, words string) {
		fmt.Fprintf(&b, `<text x="%.0f" y="%.0f" %s>%s</text>`+"\n", x, y, attributes, html.EscapeString(words))
	}
	line := func(path, color, attributes string) {
		fmt.Fprintf(&b, `<path d="%s" fill="none" stroke="%s" %s/>`+"\n", path, color, attributes)
	}

	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="720" height="315" viewBox="0 0 720 315" role="img" `+
		`font-family="sans-serif" font-size="13" fill="%s">`+"\n<title>%s</title>\n", gray, title)
	text(left, 16, `font-weight="bold"`, title)
	for i, label := range decades {
		level := y(0.01 * math.Pow10(i))
		line(fmt.Sprintf("M%.0f %.0fH%.0f", left, level, right), gray, `stroke-opacity="0.3"`)
		text(left-8, level+4, `text-anchor="end"`, label)
	}
	line(fmt.Sprintf("M%.0f %.0fV%.0f", x(0), top, bottom), gray, `stroke-dasharray="2 3"`)
	for at := 0.0; at <= end; at += 30 {
		text(x(at), bottom+18, `text-anchor="middle"`, fmt.Sprint(at))
	}
	text((left+right)/2, bottom+38, `text-anchor="middle"`, "Seconds since the surge began")
	for i, series := range []struct {
		surge
		name, color, style string
	}{
		{pulsar, "Pulsar's tuned shedder", "#d1650f", `stroke-width="2" stroke-dasharray="6 3"`},
		{ballast, "Ballast", "#2f7fe8", `stroke-width="2" stroke-linejoin="round"`},
	} {
		var points []string
		for _, r := range series.rows {
			points = append(points, fmt.Sprintf("%.0f %.0f", x(r.at), y(r.latency)))
		}
		line("M"+strings.Join(points, "L"), series.color, series.style)
		line("M"+points[len(points)-1]+"h0", series.color, `stroke-width="7" stroke-linecap="round"`)
		legend := 37 + 18*float64(i)
		line(fmt.Sprintf("M%.0f %.0fh24", left, legend-4), series.color, series.style)
		text(left+32, legend, `fill="`+series.color+`"`, series.name+": "+series.summary())
	}
	return b.String() + "</svg>\n"
}
