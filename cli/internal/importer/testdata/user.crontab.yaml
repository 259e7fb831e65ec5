# cron started a command even if its previous run was still active, but belfry skips that fire time; set overlap: allow to run both
# cron dropped runs that it missed during downtime, but belfry runs the latest missed fire time afterwards; set misfire: {mode: skip} to drop it
# the jobs can run on any pod, as the pod's user, so every pod needs their programs and files; use --queue NAME to restrict them to the pods that serve that queue
# cron ran commands in the user's home directory, but belfry runs them in the pod's working directory; set dir in the payload to change that
# as in cron, TZ affects only the commands' environment and not the fire times; use CRON_TZ to set the schedule's time zone
# these jobs use a shell or set variables, so they fail on a pod with --exec-allow: daily.job, mail, echo, artisan, pg_dumpall, find; for such a pod, move the command and its variables into an allowed script, name that script in argv, and remove shell and env from the payload
jobs:

  # line 4: 5 0 * * * $HOME/bin/daily.job >> $HOME/tmp/out 2>&1
  - id: daily.job
    handler: exec
    payload:
      argv:
        - "$HOME/bin/daily.job >> $HOME/tmp/out 2>&1"
      shell: true
      env:
        TZ: Europe/Rome
    schedule: cron 5 0 * * * Europe/Paris

  # line 5: 0 22 * * 1-5 mail -s "It's 10pm" joe%Joe,%%Where are your kids?%100\% sure.
  # - as in cron, the command ends at the first % and the rest is its standard input; write \% for a literal percent sign
  - id: mail
    handler: exec
    payload:
      argv:
        - "mail -s \"It's 10pm\" joe"
      shell: true
      env:
        TZ: Europe/Rome
      stdin: "Joe,\n\nWhere are your kids?\n100% sure.\n"
    schedule: cron 0 22 * * 1-5 Europe/Paris

  # line 6: 0 4 13 * Fri bin/unlucky.py "$(date +\%F)"
  # - left out: the command has a relative path, but the input does not specify its working directory; use absolute paths, or set HOME in the crontab

  # line 7: 0 4 8-14 * * test $(date +\%u) -eq 6 && echo "2nd Saturday"
  - id: echo
    handler: exec
    payload:
      argv:
        - "test $(date +%u) -eq 6 && echo \"2nd Saturday\""
      shell: true
      env:
        TZ: Europe/Rome
    schedule: cron 0 4 8-14 * * Europe/Paris

  # line 8: * * * * * cd /var/www/shop && php artisan schedule:run >> /dev/null 2>&1
  - id: artisan
    handler: exec
    payload:
      argv:
        - "cd /var/www/shop && php artisan schedule:run >> /dev/null 2>&1"
      shell: true
      env:
        TZ: Europe/Rome
    schedule: cron * * * * * Europe/Paris

  # line 9: 30 2 * * * flock -n /run/lock/dump sudo -u postgres pg_dumpall
  - id: pg_dumpall
    handler: exec
    payload:
      argv:
        - flock -n /run/lock/dump sudo -u postgres pg_dumpall
      shell: true
      env:
        TZ: Europe/Rome
    schedule: cron 30 2 * * * Europe/Paris

  # line 10: @weekly nice -n 19 find /tmp -mtime +7 -delete
  - id: find
    handler: exec
    payload:
      argv:
        - nice -n 19 find /tmp -mtime +7 -delete
      shell: true
      env:
        TZ: Europe/Rome
    schedule: cron @weekly Europe/Paris

  # line 11: 61 * * * * never
  # - left out: schedule: cron field 1 (minute): "61" is not in the range 0-59; use a value 0-59, a list "0,30", a range "0-9", a step "*/15", "*" or "H"

  # line 12: tidy up
  # - left out: the line is neither a setting nor five time fields followed by a command
