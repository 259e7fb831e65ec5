package jobdef

// LabelSuccessWithin is core.LabelSuccessWithin.
const LabelSuccessWithin = "success-within"

// WatchesSuccess reports whether the job has the label [LabelSuccessWithin].
func (j *Job) WatchesSuccess() bool {
	_, set := j.Labels[LabelSuccessWithin]
	return set
}
