package clock

// Window is the number of seconds for which a clock sample stays valid.
const Window = 10

// A SampleWindow keeps the best clock sample for each of the last Window seconds.
type SampleWindow [Window]Sample

// A Sample is a measurement of the offset between a remote clock and this pod's monotonic
// clock.
type Sample struct {
	Second      int64  // monotonic second of the measurement; never negative
	Offset      Micros // lower bound of the offset; 0 means no sample
	Uncertainty Micros // the true offset is at most Offset + Uncertainty
}

// merge combines two samples of one clock. The larger offset is more accurate, because network delay
// can only make an offset too small. The smaller uncertainty is also valid for the larger offset.
func (s Sample) merge(other Sample) Sample {
	if s.Offset == 0 {
		return other
	}
	uncertainty := min(s.Uncertainty, other.Uncertainty)
	if other.Offset > s.Offset {
		s = other
	}
	s.Uncertainty = uncertainty
	return s
}

// Add merges s with the other samples of its second.
func (w *SampleWindow) Add(s Sample) {
	old := &w[s.Second%Window]
	if old.Second != s.Second {
		*old = Sample{}
	}
	*old = old.merge(s)
}

// Best merges the samples in the window that ends at now.
func (w *SampleWindow) Best(now int64) Sample {
	var best Sample
	for _, s := range w {
		if s.Offset != 0 && s.Second > now-Window {
			best = best.merge(s)
		}
	}
	return best
}
