# the jobs can run on any pod, as the pod's user, so every pod needs their programs and files; use --queue NAME to restrict them to the pods that serve that queue
# systemd ran services without WorkingDirectory in / or the user's home directory, but belfry runs them in the pod's working directory unless the payload sets dir
# these jobs use a shell or set variables, so they fail on a pod with --exec-allow: apt-daily, fstrim; for such a pod, move the command and its variables into an allowed script, name that script in argv, and remove shell and env from the payload
jobs:

  # apt-daily.timer: OnCalendar=*-*-* 6,18:00
  # - the command ran as the service manager's user, usually root; belfry runs it as the pod's user
  - id: apt-daily
    handler: exec
    payload:
      argv:
        - "{ /usr/lib/apt/apt-helper wait-online || :; } && /usr/lib/apt/apt.systemd.daily update"
      shell: true
    schedule: "cron 0 6,18 * * * Europe/Paris"
    overlap: queue
    jitter: 12h0m0s

  # fstrim.timer: OnCalendar=Sat 03:30 UTC; OnCalendar=Mon *-*-1..7 04:00
  # - the command ran as root; belfry runs it as the pod's user
  - id: fstrim
    handler: exec
    payload:
      argv:
        - /sbin/fstrim
        - "--listed-in"
        - /etc/fstab:/proc/self/mountinfo
        - "--verbose"
        - "--quiet unsupported"
      env:
        LISTED: /etc/fstab:/proc/self/mountinfo
    schedule: "cron 30 3 * * SAT UTC; cron 0 4 * * MON#1 Europe/Paris"
    overlap: queue

  # logrotate.timer: OnCalendar=daily
  # - left out: the job would run without these directives of logrotate.service: ConditionACPower=true, RequiresMountsFor=/var/log; move their work into the command and remove them

  # systemd-tmpfiles-clean.timer: OnUnitActiveSec=1d
  # - the interval was measured from the previous run, but belfry aligns intervals to the Unix epoch so that all pods agree
  # - the command ran as the service manager's user, usually root; belfry runs it as the pod's user
  # - these directives of systemd-tmpfiles-clean.timer are not imported: OnBootSec=15min
  - id: systemd-tmpfiles-clean
    handler: exec
    payload:
      argv:
        - systemd-tmpfiles
        - "--clean"
    schedule: every 24h
    overlap: queue

  # warm.timer: OnBootSec=1min
  # - left out: the timer is relative to startup, and a cluster has no single boot time; keep this timer in systemd
