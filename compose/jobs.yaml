# The 12 jobs of the four-pod test. Each fires every five seconds, and the record handler writes
# each run to the execution log. The analyzer needs 53 triggers to tell a starved pod from one that
# is idle by chance, and these jobs have 72 in 30 seconds.
jobs:
  - id: job-0
    handler: record
    schedule: every 5s
  - id: job-1
    handler: record
    schedule: every 5s
  - id: job-2
    handler: record
    schedule: every 5s
  - id: job-3
    handler: record
    schedule: every 5s
  - id: job-4
    handler: record
    schedule: every 5s
  - id: job-5
    handler: record
    schedule: every 5s
  - id: job-6
    handler: record
    schedule: every 5s
  - id: job-7
    handler: record
    schedule: every 5s
  - id: job-8
    handler: record
    schedule: every 5s
  - id: job-9
    handler: record
    schedule: every 5s
  - id: job-10
    handler: record
    schedule: every 5s
  - id: job-11
    handler: record
    schedule: every 5s
