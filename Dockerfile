# The pods, the leader and the analyzer all use this image and differ only in their arguments. The
# file avoids BuildKit-only syntax, so the classic builder of older Docker Engines can build it.

FROM golang:1.27-bookworm AS build

# These arguments are empty by default, so the go command's defaults apply. Set them if your
# network uses a different module proxy:
#   docker build --build-arg GOPROXY=https://goproxy.example ...
ARG GOPROXY
ARG GOSUMDB
ARG GONOSUMDB
ARG GOPRIVATE
ARG GOFLAGS

ENV CGO_ENABLED=0
WORKDIR /src

# Download the modules and compile the largest dependencies in their own layer. They account for
# most of the build time and do not depend on belfry's source. The flags must match the build below.
COPY go.mod go.sum ./
RUN go mod download && go build -trimpath \
    github.com/hashicorp/raft-boltdb/v2 \
    github.com/minio/minio-go/v7 \
    github.com/prometheus/client_golang/prometheus/promhttp \
    github.com/redis/go-redis/v9 \
    github.com/urfave/cli/v2 \
    github.com/wneessen/go-mail \
    go.etcd.io/etcd/client/v3 \
    go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc

COPY . .

# Write the commit hash into version.txt, as git archive does, if the build context includes .git.
# When you build from a git URL with BuildKit, pass --build-arg BUILDKIT_CONTEXT_KEEP_GIT_DIR=1.
RUN ref=$(sed 's/^ref: //' .git/HEAD 2>/dev/null); \
    commit=$({ cat .git/HEAD ".git/$ref"; grep " $ref\$" .git/packed-refs; } 2>/dev/null | grep -oEm 1 '^[0-9a-f]{40}'); \
    [ -z "$commit" ] || sed -i "s/[$]Format:%H[$]/$commit/" cli/belfry/version.txt

ARG VERSION
RUN go build -trimpath -buildvcs=false -ldflags "-s -w -X main.version=${VERSION}" \
    -o /image/usr/local/bin/belfry ./cli/belfry

# The slim base image has no CA certificates. The rediss:// and etcds:// backends and the http
# handler need them.
RUN install -D -m 0644 /etc/ssl/certs/ca-certificates.crt /image/etc/ssl/certs/ca-certificates.crt \
    && install -D -m 0644 compose/jobs.yaml /image/etc/belfry/jobs.yaml

# Use Debian instead of scratch because the exec handler runs external programs, which a derived
# image can install with apt. The belfry binary itself does not depend on the base image.
FROM debian:bookworm-slim

# Create /evidence and /var/lib/belfry, owned by the pod's user. A new named volume inherits the
# owner and mode of its mount point. Without these directories, the volume would belong to root and
# the pod could not write to it. The user needs a passwd entry because programs such as pg_dump and
# ssh look up their user ID.
RUN groupadd --gid 65532 belfry \
    && useradd --no-log-init --key UID_MAX=65532 --uid 65532 --gid 65532 --no-create-home --home-dir /var/lib/belfry --shell /bin/sh belfry \
    && install -d -o 65532 -g 65532 -m 0755 /evidence /var/lib/belfry

# Copy all files in one step. If a COPY changes nothing (for example, the base image has the same
# certificates), the classic builder drops the empty layer. The next COPY then fails with "layer
# does not exist" (moby/moby#37965).
COPY --from=build /image/ /

ARG VERSION
LABEL org.opencontainers.image.title="belfry" \
      org.opencontainers.image.description="A distributed job scheduler: exactly one pod claims each scheduled run" \
      org.opencontainers.image.source="https://github.com/belfry-io/belfry" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}"

# A pod started with --backend raft stores its data under HOME.
ENV HOME=/var/lib/belfry

# Use a numeric ID, because Kubernetes cannot verify runAsNonRoot for a user name.
USER 65532:65532
WORKDIR /var/lib/belfry

# With --allow-none, a pod that runs without --http counts as healthy. The image needs no separate
# init process, because belfry acts as one when it runs as PID 1.
HEALTHCHECK --interval=30s --timeout=10s --start-period=60s CMD ["/usr/local/bin/belfry", "health", "--allow-none", "--wait", "5s"]
ENTRYPOINT ["/usr/local/bin/belfry"]
CMD ["--help"]
