package jobdef

import (
	"iter"
	"slices"
	"strings"
)

// Pods divide work by handler, often without reading a definition. A qualified handler, such as
// "http [needs literal-body]", adds the features that a pod must have as well. A pod that lacks one
// treats the work like that of any handler that it lacks, so such tasks get their own lanes and block
// no others. No real handler has a bracket in its name.
const (
	needsStart = " [needs "
	needsEnd   = "]"
)

func qualify(handler string, needs ...string) string {
	if len(needs) == 0 {
		return handler
	}
	return handler + needsStart + strings.Join(needs, " ") + needsEnd
}

// SplitHandler returns the real handler and the features in a name that may be qualified.
func SplitHandler(name string) (handler string, needs []string) {
	rest, qualified := strings.CutSuffix(name, needsEnd)
	if !qualified {
		return name, nil
	}
	handler, list, _ := strings.Cut(rest, needsStart)
	return handler, strings.Fields(list)
}

// QualifiedHandler returns the name of the handler, qualified with the stored list of features.
func (s *Spec) QualifiedHandler() string { return qualify(s.HandlerName(), s.Needs...) }

// HandlerVariants yields handler, and then its qualified name for each single feature that applies to it.
func HandlerVariants(handler string) iter.Seq[string] { return variants(handler, true) }

// TaskHandlerVariants is like HandlerVariants, but omits the features that only jobs can use.
func TaskHandlerVariants(handler string) iter.Seq[string] { return variants(handler, false) }

func variants(handler string, ofJobs bool) iter.Seq[string] {
	return func(yield func(string) bool) {
		if !yield(handler) {
			return
		}
		for _, f := range features {
			applies := f.appliesToTasksOf(handler) || ofJobs && f.appliesTo(handler)
			if applies && !yield(qualify(handler, f.name)) {
				return
			}
		}
	}
}

// httpOptionsHandler is a pseudo-handler; see WithCapabilities.
const httpOptionsHandler = "http response options"

// WithCapabilities returns a pod's handlers, followed by the pseudo-handlers without which a pod of
// version 0.6.0 gives this pod no every-pod runs.
func WithCapabilities(handlers []string) []string {
	all := append(slices.Clone(handlers), newerHandler)
	if slices.Contains(handlers, httpHandler) {
		all = append(all, httpOptionsHandler)
	}
	return all
}

// IsCapability reports whether name is a pseudo-handler. Version 0.6.0 also lists qualified names.
func IsCapability(name string) bool {
	return name == newerHandler || name == httpOptionsHandler || strings.Contains(name, needsStart)
}
