# The five jobs of the four-pod test. Each fires every five seconds, and the record handler writes
# each run to the execution log.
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
