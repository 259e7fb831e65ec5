# nFPM configuration for the .deb and .rpm packages. deploy/release.sh builds them.
name: belfry
arch: ${ARCH}
version: ${VERSION}
section: admin
priority: optional
maintainer: The belfry authors <https://github.com/belfry-io/belfry>
description: |
  Distributed job scheduler
  belfry runs scheduled jobs on one or more machines that share a backend.
  Exactly one machine claims each scheduled run. This package contains the
  belfry command and a systemd service that runs the scheduler.
homepage: https://github.com/belfry-io/belfry
license: Apache-2.0

contents:
  - {src: belfry, dst: /usr/bin/belfry, file_info: {mode: 0755}}
  - {src: deploy/packages/belfry.service, dst: /usr/lib/systemd/system/belfry.service, file_info: {mode: 0644}}
  # The backend URL may contain a password, so only root can read this file. systemd reads it as
  # root.
  - {src: deploy/packages/belfry.env, dst: /etc/belfry/belfry.env, packager: rpm, type: config|noreplace, file_info: {mode: 0600}}
  # In the .deb, postinstall.sh copies the file. If it were a conffile, a change to its comments would
  # stop each upgrade to ask whether to discard the administrator's settings.
  - {src: deploy/packages/belfry.env, dst: /usr/share/belfry/belfry.env, packager: deb, file_info: {mode: 0644}}
  - {dst: /etc/belfry, packager: deb, type: dir, file_info: {mode: 0755}}
  - {src: belfry.1.gz, dst: /usr/share/man/man1/belfry.1.gz, file_info: {mode: 0644}}
  - {src: belfry.bash, dst: /usr/share/bash-completion/completions/belfry, file_info: {mode: 0644}}
  - {src: belfry.fish, dst: /usr/share/fish/vendor_completions.d/belfry.fish, file_info: {mode: 0644}}
  - {src: belfry.zsh, dst: /usr/share/zsh/vendor-completions/_belfry, packager: deb, file_info: {mode: 0644}}
  - {src: belfry.zsh, dst: /usr/share/zsh/site-functions/_belfry, packager: rpm, file_info: {mode: 0644}}
  - {src: LICENSE, dst: /usr/share/doc/belfry/copyright, file_info: {mode: 0644}}

scripts:
  postinstall: deploy/packages/postinstall.sh
  preremove: deploy/packages/preremove.sh
  postremove: deploy/packages/postremove.sh

deb:
  compression: gzip
rpm:
  buildhost: belfry # fixed, so that builds are reproducible
overrides:
  deb: {depends: [passwd], recommends: [ca-certificates]}
  rpm: {depends: [shadow-utils], recommends: [ca-certificates]}
