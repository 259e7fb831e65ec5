# The four-pod test on embedded Raft. Four pods replicate the store among themselves, with no
# external server, and run five jobs every five seconds. The pods exit with status 0 after about 30
# seconds. The analyzer checks their execution logs.
#
#   docker compose -f compose/raft.yml up --build
#   docker compose -f compose/raft.yml run --rm analyzer  # print the report, during or after the run
#   docker compose -f compose/raft.yml port scheduler-leader 8080  # print the dashboard address during the run
#   docker compose -f compose/raft.yml exec scheduler-leader belfry token create me --role admin  # print a token for signing in
#   docker compose -f compose/raft.yml down -v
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
    # The first host bootstraps the cluster once a majority of the four pods is reachable.
    #
    # The default secret is only for this test. Anyone who knows the secret can run jobs. On an
    # untrusted network, generate a secret with "openssl rand -hex 32" and set BELFRY_RAFT_SECRET.
    #
    # Each pod stores its data inside its container, because the pods start and stop together and
    # replicas cannot share a volume. To keep the data, give each member its own volume and a
    # stable host name.
    BELFRY_BACKEND: "raft://:${BELFRY_RAFT_SECRET:-a-secret-for-the-four-pod-test-alone}@scheduler-leader:7000,\
      scheduler-1:7000,scheduler-2:7000,scheduler-3:7000?dir=/var/lib/belfry/raft" # store
  volumes:
    - evidence:/evidence
  stop_grace_period: 6h # a pod finishes the runs that cannot be repeated before it exits

x-follower: &follower
  <<: *pod
  # Only scheduler-leader builds the image. This dependency makes docker-compose 1.29, which
  # handles services one at a time, build the image once before the other services need it.
  depends_on:
    scheduler-leader:
      condition: service_started

services:
  scheduler-leader:
    <<: *pod
    build: *build
    command: pod --name scheduler-leader --jobs-file /etc/belfry/jobs.yaml --evidence /evidence --for 30s --http 0.0.0.0:8080 --http-require-token ${BELFRY_POD_FLAGS:-}
    ports:
      - "127.0.0.1:${BELFRY_HTTP_PORT:-}:8080" # loopback only; a free port unless BELFRY_HTTP_PORT is set
    hostname: scheduler-leader # store: the pod finds itself in the host list by this name

  scheduler-1:
    <<: *follower
    command: pod --name scheduler-1 --evidence /evidence --for 30s ${BELFRY_POD_FLAGS:-}
    # store: no hostname, because this service can be scaled. Each replica advertises the host name
    # that Docker assigns.

  scheduler-2:
    <<: *follower
    command: pod --name scheduler-2 --evidence /evidence --for 30s ${BELFRY_POD_FLAGS:-}
    hostname: scheduler-2 # store

  scheduler-3:
    <<: *follower
    command: pod --name scheduler-3 --evidence /evidence --for 30s ${BELFRY_POD_FLAGS:-}
    hostname: scheduler-3 # store

  analyzer:
    image: ${BELFRY_IMAGE:-belfry:dev}
    build: *build
    profiles: [analyze]
    command: analyze /evidence
    volumes:
      - evidence:/evidence:ro

volumes:
  evidence:
