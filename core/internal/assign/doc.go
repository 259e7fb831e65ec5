// Package assign ranks the pods that may claim each due entry.
package assign
