// Package joblinks finds joins that cannot complete, because a required job does not exist or has no
// link to the join, and joins whose time window is missing or too wide. The engine cannot refuse such a
// job, because jobs are created in any order. The package also finds links that cannot supply a required parameter.
package joblinks
