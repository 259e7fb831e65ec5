# The four-pod test on etcd. Four pods share one store and run five jobs every five seconds. The
# pods exit with status 0 after about 30 seconds. The analyzer checks their execution logs.
#
#   docker compose -f compose/etcd.yml up --build
#   docker compose -f compose/etcd.yml run --rm analyzer  # print the report, during or after the run
#   docker compose -f compose/etcd.yml port scheduler-leader 8080  # print the dashboard address during the run
#   docker compose -f compose/etcd.yml exec scheduler-leader belfry token create me --role admin  # print a token for signing in
#   docker compose -f compose/etcd.yml down -v
#
# BELFRY_POD_FLAGS adds flags to every pod. For example, "--settle 10m" keeps the pods running for
# ten minutes after the last fire time.
#
# The same commands work with docker-compose 1.29. The compose files of the three backends differ
# only in the lines marked "store". They share one project name, so take one down before you start
# another, or give each its own name with -p.

x-build: &build
  context: ..
  args:
    GOPROXY: ${GOPROXY:-}
    GOSUMDB: ${GOSUMDB:-}
    GONOSUMDB: ${GONOSUMDB:-}
    GOPRIVATE: ${GOPRIVATE:-}
    VERSION: ${BELFRY_VERSION:-}

x-pod: &pod
  image: ${BELFRY_IMAGE:-belfry:dev}
  environment:
    BELFRY_BACKEND: etcd://etcd:2379 # store
  volumes:
    - evidence:/evidence
  stop_grace_period: 6h # a pod finishes the runs that cannot be repeated before it exits

x-follower: &follower
  <<: *pod
  # Only scheduler-leader builds the image. This dependency makes docker-compose 1.29, which handles
  # services one at a time, build the image once before the other services need it.
  depends_on:
    etcd: # store
      condition: service_healthy # store
    scheduler-leader:
      condition: service_started

services:
  etcd: # store (whole service)
    image: gcr.io/etcd-development/etcd:v3.7.5
    command:
      - /usr/local/bin/etcd
      - --name=etcd
      - --data-dir=/data/etcd
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://etcd:2379
      # Without auto-compaction, etcd keeps every old revision and stops accepting writes when it
      # reaches its quota. One minute of history is enough, because a pod rereads the data after a
      # disconnection.
      - --auto-compaction-mode=periodic
      - --auto-compaction-retention=1m
      - --quota-backend-bytes=4294967296
      - --log-level=warn
    volumes:
      - store:/data
    healthcheck:
      # The image has no shell. This check reads through the leader, so it fails if the member has
      # no leader.
      test: ["CMD", "/usr/local/bin/etcdctl", "endpoint", "health", "--command-timeout=2s"]
      interval: 1s
      timeout: 5s
      retries: 30

  scheduler-leader:
    <<: *pod
    build: *build
    command: pod --name scheduler-leader --jobs-file /etc/belfry/jobs.yaml --evidence /evidence --for 30s --http 0.0.0.0:8080 --http-require-token ${BELFRY_POD_FLAGS:-}
    ports:
      - "127.0.0.1:${BELFRY_HTTP_PORT:-}:8080" # loopback only; a free port unless BELFRY_HTTP_PORT is set
    depends_on:
      etcd: # store
        condition: service_healthy # store

  scheduler-1:
    <<: *follower
    command: pod --name scheduler-1 --evidence /evidence --for 30s ${BELFRY_POD_FLAGS:-}

  scheduler-2:
    <<: *follower
    command: pod --name scheduler-2 --evidence /evidence --for 30s ${BELFRY_POD_FLAGS:-}

  scheduler-3:
    <<: *follower
    command: pod --name scheduler-3 --evidence /evidence --for 30s ${BELFRY_POD_FLAGS:-}

  notice: # store (whole service): etcd keeps running after the pods exit, so print the next steps
    <<: *follower
    init: true
    entrypoint: [bash, -c]
    command:
      - |
        sleep 20
        while pods=$$(belfry pods) && grep -q scheduler- <<<"$$pods"; do sleep 2; done
        echo "The pods have exited, and etcd is still running. To see the report and then clean up, run:"
        echo "  docker compose -f compose/etcd.yml run --rm analyzer"
        echo "  docker compose -f compose/etcd.yml down -v"

  analyzer:
    image: ${BELFRY_IMAGE:-belfry:dev}
    build: *build
    profiles: [analyze]
    command: analyze /evidence
    volumes:
      - evidence:/evidence:ro

volumes:
  evidence:
  store: # store
