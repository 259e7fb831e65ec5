// Package jobfile reads and writes job files. A job file contains job definitions in YAML or JSON,
// so that they can be kept under version control and imported together. The usual layout is a list
// under the key "jobs":
//
//	jobs:
//	  - id: digest
//	    schedule: cron 0 9 * * MON-FRI Asia/Seoul
//	    payload: {region: kr}
//
// A file can also be a bare list of jobs or a single job. Each job has the JSON fields of
// [core.Job]. Top-level keys that start with "x-" are ignored and can hold YAML anchors.
//
// [Decode] reports all problems in a file at once, each with its line number. [Encode] writes a
// file that Decode reads back as the same definitions. [Diff] reports what importing the jobs would
// change.
//
// # Payloads
//
// A payload can be any YAML or JSON value. It is converted to canonical JSON: compact, with keys in
// file order, numbers as written, and strings escaped as by encoding/json. As a result, importing
// the same file again, or importing an exported file, changes nothing. Write a payload that is not
// JSON, or whose exact bytes matter, as {"$base64": "..."}.
package jobfile
