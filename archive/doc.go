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
// A busy writer uploads one segment and one batch of outcomes every two seconds. A log that grows by
// more than 256 KiB in that time gets objects of its own, with up to 1 MiB of output each.
//
// The writers of an archive add up what they upload in a ledger, which is a record in the store. When
// the ledger shows that small objects have piled up or that a limit is exceeded, one of them
// compacts or expires the archive. It lists the whole archive when a limit is exceeded. To correct the
// total, it also lists a bucket once a week and within a day after a pod was killed, and a directory
// hourly and when a pod starts.
//
// In a directory, the size limit counts blocks of 4 KiB, including folders. An expiry deletes the
// oldest data until 90% of the limit is left, and above 105% each upload waits up to ten seconds for
// it. Expiry by age is late by up to 1/45 of the limit, but by two hours to two days. One S3 request
// deletes up to 1,000 objects. If the server lacks that request, 32 single deletions run at a time.
//
// Deletion on Google Cloud Storage, which lacks that request, was tested only against a mock.
//
// In a versioned bucket, an expiry also deletes the versions of what it has deleted. Versions under Object
// Lock stay until an expiry after their retention period, and do not count towards the size limit. Logs and
// history can each claim half of the size, so a large log cannot erase the history.
//
// Pods report their progress once a minute, so the warning about the outcomes that a killed pod may have lost
// covers up to 75 seconds around its end, for all jobs.
//
// # Use in a program
//
// The built-in handlers mask secrets, but the output of your own handlers is archived as written. For the
// dashboard, set web.Options.Archive to the result of [NewFinder]. A pod needs these calls:
//
//	a, err := archive.Open("/var/lib/myapp/archive", nil)
//	w := archive.NewWriter(a, nil)
//	w.Attach(&opts) // opts is a core.Options
//	s, err := core.New(store, &opts)
//	s.ArchiveAudit(w.KeepAudit)
//	w.Start(ctx, s, store)
//	err = s.Run(ctx)
//	err = w.Close(shutdownCtx)
package archive
