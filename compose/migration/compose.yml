# The migration test: three fleets of four pods, on Raft, Redis and etcd. The Raft pods start with the
# five jobs of the four-pod test, and the other fleets wait on standby. test.sh moves the jobs from Raft
# to Redis, to etcd and back to Raft while they fire.

x-pod: &pod
  image: ${BELFRY_IMAGE:-belfry:dev}
  volumes:
    - evidence:/evidence

x-raft-pod: &raft-pod
  <<: *pod
  environment:
    # The secret is only for this test. Anyone who knows it can run jobs.
    BELFRY_BACKEND: "raft://:a-secret-for-the-migration-test-alone@raft-1:7000,raft-2:7000,raft-3:7000,raft-4:7000?dir=/var/lib/belfry/raft&leave=true"
  command: pod --wait 4m --evidence /evidence

services:
  redis:
    image: redis:7-bookworm
    command: redis-server --appendonly yes --maxmemory-policy noeviction --protected-mode no

  etcd:
    image: gcr.io/etcd-development/etcd:v3.7.5
    command:
      - /usr/local/bin/etcd
      - --data-dir=/data/etcd
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://etcd:2379
      - --log-level=warn

  raft-1:
    <<: *raft-pod
    hostname: raft-1
    # --for makes the pod write the expected runs for the analyzer. test.sh stops the pod much sooner.
    command: pod --wait 4m --evidence /evidence --jobs-file /etc/belfry/jobs.yaml --for 1h
  raft-2:
    <<: *raft-pod
    hostname: raft-2
  raft-3:
    <<: *raft-pod
    hostname: raft-3
  raft-4:
    <<: *raft-pod
    hostname: raft-4

  # test.sh scales each of these two services to four pods.
  redis-pod:
    <<: *pod
    command: pod --wait 4m --backend redis://redis:6379 --name redis-pod --standby --evidence /evidence
  etcd-pod:
    <<: *pod
    command: pod --wait 4m --backend etcd://etcd:2379 --name etcd-pod --standby --evidence /evidence

volumes:
  evidence:
