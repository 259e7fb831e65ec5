# cron started a command even if its previous run was still active, but belfry skips that fire time; set overlap: allow to run both
# cron dropped runs that it missed during downtime, but belfry runs the latest missed fire time afterwards; set misfire: {mode: skip} to drop it
# the jobs can run on any pod, as the pod's user, so every pod needs their programs and files; use --queue NAME to restrict them to the pods that serve that queue
# cron ran commands in the user's home directory, but belfry runs them in the pod's working directory; set dir in the payload to change that
# belfry does not mail a job's output; use belfry runs to see it
# these jobs use a shell or set variables, so they fail on a pod with --exec-allow: cron.hourly, sa1, run; for such a pod, move the command and its variables into an allowed script, name that script in argv, and remove shell and env from the payload
jobs:

  # line 7: 01 * * * * root run-parts /etc/cron.hourly
  # - the command ran as root; belfry runs it as the pod's user
  - id: cron.hourly
    handler: exec
    payload:
      argv:
        - /bin/bash
        - "-c"
        - run-parts /etc/cron.hourly
      env:
        PATH: /sbin:/bin:/usr/sbin:/usr/bin
        SHELL: /bin/bash
    schedule: cron 01 * * * * Asia/Seoul

  # line 8: -*/10 * * * * root /usr/lib64/sa/sa1 1 1
  # - the command ran as root; belfry runs it as the pod's user
  - id: sa1
    handler: exec
    payload:
      argv:
        - /bin/bash
        - "-c"
        - /usr/lib64/sa/sa1 1 1
      env:
        PATH: /sbin:/bin:/usr/sbin:/usr/bin
        SHELL: /bin/bash
    schedule: cron */10 * * * * Asia/Seoul

  # line 10: 0~30 4 * * mon-fri backup /opt/backup/run.sh --full
  # - the command ran as backup; belfry runs it as the pod's user
  # - cron picked a random time at each start; the job uses H instead, which derives a fixed time from the job's id
  - id: run
    handler: exec
    payload:
      argv:
        - /bin/bash
        - "-c"
        - /opt/backup/run.sh --full
      env:
        PATH: /sbin:/bin:/usr/sbin:/usr/bin
        SHELL: /bin/bash
    schedule: "cron H(0-30) 4 * * MON-FRI Asia/Seoul"
    jitter: 45m0s
