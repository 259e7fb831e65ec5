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
// [Read] reports all problems in a file at once, each with its line number. [File.Write] writes a
// file that Read reads back as the same definitions. [Diff] reports what importing the jobs would
// change.
//
// # Payloads
//
// A payload can be any YAML or JSON value. It is converted to canonical JSON: compact, with keys in
// file order, numbers as written, and strings escaped as by encoding/json. As a result, importing
// the same file again, or importing an exported file, changes nothing. A YAML value that the conversion
// would alter, such as +15551234567, 0x1F or ~, must be quoted. Write a payload that is not JSON, or
// whose exact bytes matter, as {"$base64": "..."}.
//
// # Encodings and limits
//
// A file can be in UTF-8, or in UTF-16 with a byte-order mark. YAML can have several documents.
//
// [OpenStream] streams a large file by parsing it in parts. These limits apply to each part, or to the whole
// file if it is not streamed:
//
//   - One job in a streamed file, or the text before or after the list of jobs, has at most 8 MiB.
//   - A file that is parsed in memory has at most 256 MiB after YAML aliases are expanded. Parsing it can
//     take more than 1 GB.
//   - There are at most 4,194,304 values, or 1,500,000 if they average less than 10 bytes.
//   - One list or object has at most 250,000 entries, unless they average at least 32 bytes.
//   - The nesting depth is at most 500, which leaves 497 levels for a payload in a jobs list. Write a deeper
//     payload as {"$base64": "..."}.
package jobfile
