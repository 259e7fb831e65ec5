# cron started a command even if its previous run was still active, but belfry skips that fire time; set overlap: allow to run both
# cron dropped runs that it missed during downtime, but belfry runs the latest missed fire time afterwards; set misfire: {mode: skip} to drop it
# the jobs can run on any pod, as the pod's user, so every pod needs their programs and files; use --queue NAME to restrict them to the pods that serve that queue
# cron ran commands in the user's home directory, but belfry runs them in the pod's working directory; set dir in the payload to change that
# belfry does not mail a job's output; use belfry runs to see it
# these jobs use a shell or set variables, so they fail on a pod with --exec-allow: cron.hourly, cron.daily, cron.weekly, cron.monthly, sessionclean, debian-sa1; for such a pod, move the command and its variables into an allowed script, name that script in argv, and remove shell and env from the payload
jobs:

  # line 6: 17 * * * * root cd / && run-parts --report /etc/cron.hourly
  # - the command ran as root; belfry runs it as the pod's user
  - id: cron.hourly
    handler: exec
    payload:
      argv:
        - "cd / && run-parts --report /etc/cron.hourly"
      shell: true
    schedule: cron 17 * * * * Europe/Paris

  # line 7: 25 6 * * * root test -x /usr/sbin/anacron || { cd / && run-parts --report /etc/cron.daily; }
  # - the command ran as root; belfry runs it as the pod's user
  - id: cron.daily
    handler: exec
    payload:
      argv:
        - "test -x /usr/sbin/anacron || { cd / && run-parts --report /etc/cron.daily; }"
      shell: true
    schedule: cron 25 6 * * * Europe/Paris

  # line 8: 47 6 * * 7 root test -x /usr/sbin/anacron || { cd / && run-parts --report /etc/cron.weekly; }
  # - the command ran as root; belfry runs it as the pod's user
  - id: cron.weekly
    handler: exec
    payload:
      argv:
        - "test -x /usr/sbin/anacron || { cd / && run-parts --report /etc/cron.weekly; }"
      shell: true
    schedule: cron 47 6 * * 7 Europe/Paris

  # line 9: 52 6 1 * * root test -x /usr/sbin/anacron || { cd / && run-parts --report /etc/cron.monthly; }
  # - the command ran as root; belfry runs it as the pod's user
  - id: cron.monthly
    handler: exec
    payload:
      argv:
        - "test -x /usr/sbin/anacron || { cd / && run-parts --report /etc/cron.monthly; }"
      shell: true
    schedule: cron 52 6 1 * * Europe/Paris

  # line 10: 09,39 * * * * root [ -x /usr/lib/php/sessionclean ] && if [ ! -d /run/systemd/system ]; then /usr/lib/php/sessionclean; fi
  # - the command ran as root; belfry runs it as the pod's user
  - id: sessionclean
    handler: exec
    payload:
      argv:
        - "[ -x /usr/lib/php/sessionclean ] && if [ ! -d /run/systemd/system ]; then /usr/lib/php/sessionclean; fi"
      shell: true
    schedule: "cron 09,39 * * * * Europe/Paris"

  # line 11: 5-55/10 * * * * nobody command -v debian-sa1 > /dev/null && debian-sa1 1 1
  # - the command ran as nobody; belfry runs it as the pod's user
  - id: debian-sa1
    handler: exec
    payload:
      argv:
        - "command -v debian-sa1 > /dev/null && debian-sa1 1 1"
      shell: true
    schedule: cron 5-55/10 * * * * Europe/Paris

  # line 12: @reboot www-data /usr/local/bin/warm-cache
  # - left out: @reboot is not supported because a cluster has no single boot time; start this command on the machine, for example with a systemd service
