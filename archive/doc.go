// Package archive keeps the whole output of each attempt, and all outcomes, in a directory or an S3
// bucket.
//
// A pod writes through a [Writer], which never fails a run and never waits for the archive. Other
// programs read through a [Reader]: either an [Archive], or a [Finder], which looks up the pods'
// archives in the store.
//
// An archive consists of immutable Zstandard objects, so any number of pods can share it without
// locks. The name of an object describes its content, so a listing finds the objects to read:
//
//	logs/JOBHASH/FIRE/ATTEMPT-TOKEN-OFFSET-SIZE-LINE-LINES-FLAGS.zst   a large chunk of a log
//	segments/FIREDAY/WRITTEN-KIND-FIRST-LAST-FILTER-INDEX-RANDOM.zst   small chunks of many logs
//	outcomes/DAY/KIND-NEWEST-OLDEST-FILTER-RANDOM.zst                  a batch of outcomes
//	gaps/DAY/...                                                       outcomes that may be missing
//	streams/NAME/DAY/...                                               entries of Archive.Append
//
// The writers of an archive add up what they upload in a ledger, which is a record in the store. When
// the ledger shows that small objects have piled up or that a limit is exceeded, one of them
// compacts or expires the archive.
package archive
