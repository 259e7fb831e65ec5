package chart

import (
	"math"
	"strconv"
	"strings"
)

// A Board is a bar chart that compares systems on several measures. It has one row per system and
// one column per measure. Each column has its own scale.
type Board struct {
	Heads []Head
	Rows  []Entry
}

// A Head is the heading of a column of bars. Its title may have several lines.
type Head struct{ Title, Text string }

// An Entry is one row of a [Board]. It holds the results for one system under test.
type Entry struct {
	Name, Text string // Text is drawn after the name, in a fainter color
	Series     int    // color index
	Apart      bool   // leave a gap above this row
	Cells      []Cell // one cell per column
}

// A Cell is a bar and its label.
type Cell struct {
	Value float64 // 0 means no bar
	Label string
}

// Dimensions of a board, in pixels.
const (
	boardWidth  = 868
	boardHead   = 48
	boardLine   = 16 // a line of a heading
	boardRow    = 26
	boardBar    = 14
	boardApart  = 12
	boardGap    = 26 // between columns
	boardIndent = 7  // between a bar and its label
	minBarWidth = 2  // keeps very small values visible
)

func (b Board) size() (w, h float64) {
	if len(b.Rows) == 0 {
		return 0, 0
	}
	h = b.headHeight() + boardRow*float64(len(b.Rows))
	for _, r := range b.Rows {
		if r.Apart {
			h += boardApart
		}
	}
	return boardWidth, h
}

func (b Board) headHeight() float64 {
	breaks := 0
	for _, head := range b.Heads {
		breaks = max(breaks, strings.Count(head.Title, "\n"))
	}
	return float64(boardHead + boardLine*breaks)
}

func (b Board) draw(c *canvas) {
	names := 0.0
	for _, r := range b.Rows {
		names = max(names, width(r.Name+"  "+r.Text)*boardFontScale)
	}
	across := (boardWidth - names) / float64(len(b.Heads))
	for i, head := range b.Heads {
		left := names + across*float64(i) + boardGap
		y := 12.0
		for line := range strings.SplitSeq(head.Title, "\n") {
			c.text(left, y, "", "title", line)
			y += boardLine
		}
		c.text(left, y, "", "faint", head.Text)
		b.column(c, i, left, across-boardGap)
	}
	b.each(func(r Entry, middle float64) {
		c.nameWithDetail(0, middle+4, r.Name, r.Text)
	})
}

// boardFontScale is the font size of a board relative to other plots.
const boardFontScale = 1.2

// each calls do for every row, with the y coordinate of the row's center.
func (b Board) each(do func(r Entry, middle float64)) {
	y := b.headHeight()
	for _, r := range b.Rows {
		if r.Apart {
			y += boardApart
		}
		do(r, y+boardRow/2)
		y += boardRow
	}
}

// column draws the bars of column n.
func (b Board) column(c *canvas, n int, left, across float64) {
	unit := math.Inf(1) // pixels per unit, chosen so that every bar leaves room for its label
	for _, r := range b.Rows {
		if cell := r.Cells[n]; cell.Value > 0 {
			unit = min(unit, (across-boardIndent-width(cell.Label)*boardFontScale)/cell.Value)
		}
	}
	b.each(func(r Entry, middle float64) {
		cell, end := r.Cells[n], left
		if cell.Value > 0 {
			long := max(unit*cell.Value, minBarWidth)
			c.rect(left, middle-boardBar/2, long, boardBar, "f"+strconv.Itoa(r.Series%Colors), 1)
			end += long + boardIndent
		}
		c.text(end, middle+4, "", "row", cell.Label)
	})
}
