# The four-pod test on Redis. Four pods share one store and run five jobs every five seconds. The
# pods exit with status 0 after about 30 seconds. The analyzer checks their execution logs.
#
#   docker compose -f compose/redis.yml up --build
#   docker compose -f compose/redis.yml run --rm analyzer  # print the report, during or after the run
#   docker compose -f compose/redis.yml port scheduler-leader 8080  # print the dashboard address during the run
#   docker compose -f compose/redis.yml exec scheduler-leader belfry token create me --role admin  # print a token for signing in
#   docker compose -f compose/redis.yml down -v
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
    BELFRY_BACKEND: redis://redis:6379 # store
  volumes:
    - evidence:/evidence
  stop_grace_period: 6h # a pod finishes the runs that cannot be repeated before it exits

x-follower: &follower
  <<: *pod
  # Only scheduler-leader builds the image. This dependency makes docker-compose 1.29, which handles
  # services one at a time, build the image once before the other services need it.
  depends_on:
    redis: # store
      condition: service_healthy # store
    scheduler-leader:
      condition: service_started

services:
  redis: # store (whole service)
    image: redis:7-bookworm
    command:
      - redis-server
      # Sync every write to disk, so that acknowledged claims survive a server crash.
      - --appendonly
      - "yes"
      - --appendfsync
      - always
      # Never evict keys to free memory.
      - --maxmemory-policy
      - noeviction
      - --auto-aof-rewrite-min-size
      - 16mb
      # Distribution builds of Redis reject other containers in protected mode. The port is not
      # published.
      - --protected-mode
      - "no"
    volumes:
      - store:/data
    healthcheck:
      # Check the output, because redis-cli also exits with 0 on an error reply such as LOADING.
      test: ["CMD-SHELL", "redis-cli ping | grep -q PONG"]
      interval: 1s
      timeout: 2s
      retries: 30

  scheduler-leader:
    <<: *pod
    build: *build
    command: pod --name scheduler-leader --jobs-file /etc/belfry/jobs.yaml --evidence /evidence --for 30s --http 0.0.0.0:8080 --http-require-token ${BELFRY_POD_FLAGS:-}
    ports:
      - "127.0.0.1:${BELFRY_HTTP_PORT:-}:8080" # loopback only; a free port unless BELFRY_HTTP_PORT is set
    depends_on:
      redis: # store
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

  notice: # store (whole service): Redis keeps running after the pods exit, so print the next steps
    <<: *follower
    init: true
    entrypoint: [bash, -c]
    command:
      - |
        sleep 20
        while pods=$$(belfry pods) && grep -q scheduler- <<<"$$pods"; do sleep 2; done
        echo "The pods have exited, and Redis is still running. To see the report and then clean up, run:"
        echo "  docker compose -f compose/redis.yml run --rm analyzer"
        echo "  docker compose -f compose/redis.yml down -v"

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
