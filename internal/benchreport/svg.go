package benchreport

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// style uses literal colors because few SVG viewers other than browsers support CSS variables.
const style = `text{font:13px system-ui,'Segoe UI',Helvetica,Arial,sans-serif;fill:#1d2733}
.head{font-size:16px;font-weight:600}.bold{font-weight:600}.small{font-size:11px}
.faint{fill:#5b6876}.ground{fill:#fff}.belfry{fill:#0b6bb8}.other{fill:#5d6d7e}
@media (prefers-color-scheme:dark){text{fill:#e6ebf0}.faint{fill:#9dabb9}.ground{fill:#161b21}.belfry{fill:#5fb3f5}.other{fill:#a9b7c6}}`

// Dimensions of the chart, in pixels.
const (
	imageWidth  = 900
	margin      = 16
	panelGap    = 24
	columnGap   = 26
	othersGap   = 12 // between belfry and the other schedulers
	labelGap    = 7  // between a bar and its label
	lineHeight  = 16
	rowHeight   = 26
	barHeight   = 14
	minBarWidth = 2   // keeps very small values visible
	letterWidth = 7.3 // an estimate
)

// A panel is a bar chart with a row for each system and a column for each measure.
type panel struct {
	rows    []summary
	columns []column
}

// A column has its own scale. The titles of a panel's columns have the same number of lines.
type column struct {
	title []string
	unit  string
	bar   func(summary) bar
}

type bar struct {
	value float64 // 0 draws only the label
	label string
}

// A canvas accumulates SVG elements.
type canvas struct{ strings.Builder }

// drawSVG returns a standalone image with the panels below each other.
func drawSVG(title string, footnote []string, panels ...panel) string {
	c := &canvas{}
	y := 26.0
	c.text(margin, y, "head", title)
	y += lineHeight
	for _, p := range panels {
		if len(p.rows) > 0 {
			y = c.panel(y, p) + panelGap
		}
	}
	for _, line := range footnote {
		c.text(margin, y, "small faint", line)
		y += lineHeight
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %[1]d %.0[2]f" width="%[1]d" height="%.0[2]f" role="img">
<title>%[3]s</title>
<style>%[4]s</style>
<rect width="100%%" height="100%%" class="ground"/>
%[5]s</svg>
`, imageWidth, y, html.EscapeString(title), style, c)
}

// panel draws p below top, and returns its lower edge.
func (c *canvas) panel(top float64, p panel) float64 {
	y := top + lineHeight*float64(len(p.columns[0].title)+2)
	baselines := make([]float64, len(p.rows))
	names := 0.0
	for i, s := range p.rows {
		if i > 0 && s.isBelfry() != p.rows[i-1].isBelfry() {
			y += othersGap
		}
		baselines[i] = y + lineHeight
		y += rowHeight
		fmt.Fprintf(c, `<text x="%d" y="%.0f"><tspan class="bold">%s</tspan> <tspan class="faint">%s</tspan></text>`+"\n",
			margin, baselines[i], html.EscapeString(s.subject.Name), html.EscapeString(storeName(s)))
		names = max(names, textWidth(s.subject.Name+"  "+storeName(s)))
	}
	across := (imageWidth - 2*margin - names) / float64(len(p.columns))
	for n, col := range p.columns {
		left := margin + names + across*float64(n) + columnGap
		for i, line := range col.title {
			c.text(left, top+lineHeight*float64(i+1), "bold", line)
		}
		c.text(left, top+lineHeight*float64(len(col.title)+1), "small faint", col.unit)
		scale := col.scale(p.rows, across-columnGap)
		for i, s := range p.rows {
			c.bar(left, baselines[i], scale, col.bar(s), s)
		}
	}
	return y
}

// scale returns the pixels per unit with which every bar leaves room for its label.
func (col column) scale(rows []summary, room float64) float64 {
	scale := math.Inf(1)
	for _, s := range rows {
		if b := col.bar(s); b.value > 0 {
			scale = min(scale, (room-labelGap-textWidth(b.label))/b.value)
		}
	}
	return scale
}

func (c *canvas) bar(x, baseline, scale float64, b bar, of summary) {
	if b.value > 0 {
		class := "other"
		if of.isBelfry() {
			class = "belfry"
		}
		length := max(scale*b.value, minBarWidth)
		fmt.Fprintf(c, `<rect x="%.1f" y="%.0f" width="%.1f" height="%d" class="%s"/>`+"\n", x, baseline-barHeight+3, length, barHeight, class)
		x += length + labelGap
	}
	c.text(x, baseline, "", b.label)
}

func (c *canvas) text(x, y float64, class, text string) {
	fmt.Fprintf(c, `<text x="%.1f" y="%.0f" class="%s">%s</text>`+"\n", x, y, class, html.EscapeString(text))
}

func textWidth(text string) float64 { return letterWidth * float64(width(text)) }
