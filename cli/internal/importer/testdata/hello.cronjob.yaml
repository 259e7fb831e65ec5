# Kubernetes ran each command in its own image, but belfry runs it on the machine or in the container of a belfry pod; install the command's dependencies there
# the jobs can run on any pod, as the pod's user, so every pod needs their programs and files; use --queue NAME to restrict them to the pods that serve that queue
# manifests of these kinds are not imported: Service
# these jobs use a shell or set variables, so they fail on a pod with --exec-allow: db-backup; for such a pod, move the command and its variables into an allowed script, name that script in argv, and remove shell and env from the payload
jobs:

  # CronJob hello: * * * * *, image busybox:1.28
  # - the CronJob has no timeZone, so UTC is assumed; if the cluster uses another time zone, pass --tz
  # - the command ran in the image busybox:1.28
  - id: hello
    handler: exec
    payload:
      argv:
        - /bin/sh
        - "-c"
        - "date; echo Hello from the Kubernetes cluster"
    schedule: cron * * * * * UTC
    overlap: allow
    recover: rerun
    retry:
      max: 6
      cap: 6m0s

  # CronJob db-backup: 0 3 */2 * SUN, image postgres:17
  # - Kubernetes could start an overlapping run later, within startingDeadlineSeconds, but belfry skips it; set overlap: queue to run it
  # - the command ran in the image postgres:17
  # - Kubernetes supplied these variables, so set them in the environment of the belfry pods, and pass passwords through the payload's secrets: PGPASSWORD, all of envFrom
  # - volumes were mounted at /backup
  - id: db-backup
    handler: exec
    payload:
      argv:
        - pg_dump
        - "--file=/backup/app.dump"
        - "-Fc"
        - app
      dir: /tmp
      env:
        DIR: /backup
    schedule: cron 0 3 1-31/2 * SUN Europe/Berlin
    misfire:
      after: 30s
      until: 30s
    timeout: 1h0m0s
    labels:
      namespace: shop
    paused:
      reason: suspended in Kubernetes

  # CronJob renew: @every 12h, image certbot/certbot
  # - left out: the container runs its image's entrypoint, which is not in the manifest; add the entrypoint as the container's command, and import the manifest again
