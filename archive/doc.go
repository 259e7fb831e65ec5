// Package archive keeps the whole output of each attempt, and all outcomes, in a directory or an S3
// bucket.
//
// A pod writes through a [Writer], which never fails a run and never waits for the archive. Other
// programs read through a [Reader]: either an [Archive], or a [Finder], which looks up the pods'
// archives in the store.
//
// An archive consists of immutable Zstandard objects, so any number of pods can share it without
// locks. The name of an object describes its content, so a listing serves as the index:
//
//	logs/JOBHASH/FIRE/ATTEMPT-TOKEN-OFFSET-SIZE-LINE-LINES-FLAGS.zst   a chunk of a log
//	outcomes/DAY/KIND-NEWEST-OLDEST-FILTER-RANDOM.zst                  a batch of outcomes
//	gaps/DAY/...                                                       outcomes that were dropped
//	streams/NAME/DAY/...                                               entries of Archive.Append
package archive
