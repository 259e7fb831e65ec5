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

// Add keeps s if it is the best sample of its second. The largest offset is the best, because
// network delay can only make an offset too small.
func (w *SampleWindow) Add(s Sample) {
	if old := &w[s.Second%Window]; old.Second != s.Second || s.Offset > old.Offset || old.Offset == 0 {
		*old = s
	}
}

// Best returns the best sample in the window that ends at now.
func (w *SampleWindow) Best(now int64) Sample {
	var best Sample
	for _, s := range w {
		valid := s.Offset != 0 && s.Second > now-Window
		better := best.Offset == 0 || s.Offset > best.Offset
		if valid && better {
			best = s
		}
	}
	return best
}
