package jobdef

import (
	"reflect"
	"slices"
	"sync"

	"github.com/belfry-io/belfry/internal/base/jobfield"
)

//nolint:gochecknoglobals // derived from a constant table
var inheritedFields = sync.OnceValue(func() (indexes [][]int) {
	for _, f := range jobfield.All(jobfield.Jobs | jobfield.Tasks) {
		if f.RunWith == jobfield.Copied {
			indexes = append(indexes, f.MustIndex(reflect.TypeFor[Job]()))
		}
	}
	return indexes
})

// Inherited returns a shallow copy of the fields that a run with a custom payload takes from its job.
func (j *Job) Inherited() *Job {
	inherited := new(Job)
	from, to := reflect.ValueOf(j).Elem(), reflect.ValueOf(inherited).Elem()
	for _, index := range inheritedFields() {
		to.FieldByIndex(index).Set(from.FieldByIndex(index))
	}
	return inherited
}

// withFieldFeatures puts the features that only the table of fields names before the declared ones. A
// job uses such a feature if it sets the field.
func withFieldFeatures(declared []feature) (all []feature) {
	for _, f := range jobfield.All(jobfield.Jobs | jobfield.Tasks) {
		if f.Needs == jobfield.Nothing || slices.ContainsFunc(declared, func(d feature) bool { return d.name == f.Needs }) {
			continue
		}
		index := f.MustIndex(reflect.TypeFor[Job]())
		used := func(j *Job) bool { return isSet(reflect.ValueOf(j).Elem().FieldByIndex(index)) }
		all = append(all, feature{name: f.Needs, jobsOnly: f.Of&jobfield.Tasks == 0, used: used})
	}
	return append(all, declared...)
}

// isSet reports whether the JSON encoding has a field with this value.
func isSet(v reflect.Value) bool {
	if v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
		return v.Len() > 0
	}
	if value, ok := reflect.TypeAssert[interface{ IsZero() bool }](v.Addr()); ok {
		return !value.IsZero()
	}
	return !v.IsZero()
}
