package jobfield

import "reflect"

// RetryJitter is the name of the only field of a job whose 0 is stored as another value.
const RetryJitter = "retry.jitter"

// NoJitter is the stored value of [RetryJitter] that switches jitter off.
const NoJitter = -1

// ZeroProblem describes the error for which [Field.ApplyZero] returns the remedy.
const ZeroProblem = "the value is zero"

const positiveDuration = "use a positive duration, or omit the field for the default"

// ApplyZero is for a field that a user has written. In the struct to which job points, a zero selects
// the default, which is not what a written 0 says. ApplyZero therefore stores the literal meaning of a
// 0, or returns the remedy if the field cannot be 0. It ignores any other value.
func (f *Field) ApplyZero(job any) (remedy string) {
	if f.Zero == "" && f.Name != RetryJitter {
		return ""
	}
	v := reflect.ValueOf(f.In(job)).Elem()
	if !v.IsZero() {
		return ""
	}
	if f.Name == RetryJitter {
		v.SetFloat(NoJitter)
	}
	return f.Zero
}
