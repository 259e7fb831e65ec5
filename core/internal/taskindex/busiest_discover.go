package taskindex

import (
	"context"
	"errors"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/storetype"
)

// Bounds of the search for the lines of groups.
const (
	maxSkimPages = 24
	maxLookups   = 500 // pairs of a group and a queue
	heavyShare   = 50  // bisection finds the lines with at least 1/heavyShare of the entries
)

// A skim is the result of reading a range of lines without the bulk of the long ones.
type skim struct {
	recs []storetype.Record
	long []lane.Line // lines that may have more entries than recs holds
	rest lane.Line   // the first line that was not reached; 0 if there is none
}

func lineOf(rec *storetype.Record) lane.Line { return lane.LineAt(clock.FromTime(rec.Due)) }

// skim reads up to maxSkimPages pages of a range, each from the start of a line.
func (x *Index) skim(ctx context.Context, q storetype.DueQuery, pageSize int) (skim, error) {
	var s skim
	for range maxSkimPages {
		page, err := x.read(ctx, q, pageSize)
		if err != nil || len(page) < pageSize {
			return skim{recs: append(s.recs, page...), long: s.long}, err
		}
		s.rest = lineOf(&page[len(page)-1])
		whole := slices.IndexFunc(page, func(rec storetype.Record) bool { return lineOf(&rec) == s.rest })
		if whole > pageSize/4 { // the last line may be short, so the next page starts with it
			page = page[:whole]
		} else {
			s.long = append(s.long, s.rest)
			s.rest++
		}
		s.recs = append(s.recs, page...)
		q.From = s.rest.Start().Time()
	}
	return s, nil
}

func linesFrom(first lane.Line) storetype.DueQuery {
	return lane.Query(first.Start(), lane.EndOfLines.Start())
}

// discover finds the lines of all groups if they are few, and otherwise those of the large groups.
func (r *ranker) discover(ctx context.Context) error {
	s, err := r.skim(ctx, linesFrom(lane.FirstGroupLine), walkPage)
	if err != nil {
		return err
	}
	r.complete = s.rest == 0
	r.addWholeLines(s)
	err = r.measure(ctx, s.long)
	if err != nil || r.complete {
		return err
	}

	rest := linesFrom(s.rest)
	size, _, err := r.count(ctx, rest)
	if err != nil {
		return err
	}
	recs, err := r.sample(ctx, rest, sampleSize)
	if errors.Is(err, errors.ErrUnsupported) {
		return r.discoverInStripes(ctx, rest, size)
	}
	r.complete = size <= len(recs)
	r.addSample(recs, max(1, float64(size)/float64(max(1, len(recs)))))
	return err
}

// discoverInStripes samples a range by skimming some stripes. size is 0 without a fast count.
func (r *ranker) discoverInStripes(ctx context.Context, q storetype.DueQuery, size int) (err error) {
	var s skim
	for q.Stripes = range r.growingSamples() {
		s, err = r.skim(ctx, q, storetype.MaxBatch)
		if err != nil {
			return err
		}
		if len(s.recs) >= sampleSize/sampleGrowth {
			break
		}
	}
	r.complete = s.rest == 0 && len(q.Stripes) == len(r.stripes)
	r.addSample(s.recs, float64(len(r.stripes))/float64(len(q.Stripes)))

	var heavy []lane.Line
	if s.rest != 0 {
		heavy, err = r.heavyLines(ctx, lane.Region{First: s.rest, End: lane.EndOfLines}, max(walkPage, size/heavyShare))
	}
	if err != nil {
		return err
	}
	return r.measure(ctx, append(heavy, s.long...))
}

// heavyLines bisects a region to find the lines with at least the given number of entries. It finds
// none without a fast count.
func (x *Index) heavyLines(ctx context.Context, region lane.Region, least int) ([]lane.Line, error) {
	size, _, err := x.count(ctx, lane.Query(region.First.Start(), region.End.Start()))
	if err != nil || size < least {
		return nil, err
	}
	middle := (region.First + region.End) / 2
	if middle == region.First {
		return []lane.Line{middle}, nil
	}
	low, err := x.heavyLines(ctx, lane.Region{First: region.First, End: middle}, least)
	if err != nil {
		return nil, err
	}
	high, err := x.heavyLines(ctx, lane.Region{First: middle, End: region.End}, least)
	return append(low, high...), err
}

// lookUp measures all lanes of the given groups, as far as maxLookups allows.
func (r *ranker) lookUp(ctx context.Context, groups []string) error {
	if r.complete {
		return nil
	}
	var lookups []lane.ID
	for _, group := range groups {
		_, done := r.lookedUp[group]
		if done || len(r.lookedUp)*len(r.search.Queues) >= maxLookups {
			continue
		}
		r.lookedUp[group] = true
		for _, queue := range r.search.Queues {
			lookups = append(lookups, lane.ID{Queue: queue, Group: group})
		}
	}
	skims, err := readEach(ctx, r.Index, lookups, (*Index).skimPriorities)
	if err != nil {
		return err
	}

	var long []lane.Line
	for i, s := range skims {
		r.addWholeLines(s)
		long = append(long, s.long...)
		if s.rest != 0 {
			r.lookedUp[lookups[i].Group] = false
		}
	}
	return r.measure(ctx, long)
}

// skimPriorities skims the lines that a group has in a queue.
func (x *Index) skimPriorities(ctx context.Context, id lane.ID) (all skim, err error) {
	for _, q := range lane.GroupQueries(id.Queue, id.Group) {
		s, err := x.skim(ctx, q, headEntries)
		if err != nil {
			return skim{}, err
		}
		all.rest = max(all.rest, s.rest)
		for line, recs := range byLine(s.recs) {
			ofGroup := slices.ContainsFunc(x.backlogsOf(recs, 1), func(b *Backlog) bool { return b.Head.Group == id.Group })
			switch {
			case !ofGroup && line != id.Line(): // a neighbour's line
			case slices.Contains(s.long, line):
				all.long = append(all.long, line)
			default:
				all.recs = append(all.recs, recs...)
			}
		}
	}
	return all, nil
}

// addWholeLines adds the short lines in a skim of all stripes.
func (r *ranker) addWholeLines(s skim) {
	for line, recs := range byLine(s.recs) {
		if !slices.Contains(s.long, line) {
			r.lines[line] = lineContents{lanes: r.backlogsOf(recs, 1), measured: true}
		}
	}
}

// addSample adds the lines in a sample, each of whose entries stands for the given number of tasks.
func (r *ranker) addSample(sample []storetype.Record, weight float64) {
	for line, recs := range byLine(sample) {
		r.lines[line] = lineContents{lanes: r.backlogsOf(recs, weight)}
	}
}

func byLine(recs []storetype.Record) map[lane.Line][]storetype.Record {
	lines := map[lane.Line][]storetype.Record{}
	for i := range recs {
		line := lineOf(&recs[i])
		lines[line] = append(lines[line], recs[i])
	}
	return lines
}
