# Binaries, archives and Linux packages. Use "make release", which prepares build/release/extra and sets the
# variables. Every file has a fixed owner, mode and time, so that two builds give the same bytes.
# The time comes from variables, because goreleaser ignores the commit if the repository has no remote.
version: 2
project_name: keyraft
dist: build/release/goreleaser

snapshot:
  version_template: "{{ .Env.RELEASE_VERSION }}"

builds:
  - id: keyraft
    main: ./cmd/keyraft
    binary: keyraft
    targets: [linux_amd64, linux_arm64, darwin_amd64, darwin_arm64, windows_amd64]
    flags: [-trimpath, -buildvcs=false]
    ldflags: ["-s -w -X main.buildVersion=v{{ .Version }}"]
    mod_timestamp: "{{ .Env.SOURCE_DATE_EPOCH }}"
  - id: keyraft-signer
    main: ./cmd/keyraft-signer
    binary: keyraft-signer
    targets: [linux_amd64, linux_arm64, darwin_amd64, darwin_arm64]
    flags: [-trimpath, -buildvcs=false]
    ldflags: [-s -w]
    mod_timestamp: "{{ .Env.SOURCE_DATE_EPOCH }}"

archives:
  - name_template: "keyraft_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    allow_different_binary_count: true # Windows has no keyraft-signer
    formats: [tar.gz]
    format_overrides:
      - { goos: windows, formats: [zip] }
    builds_info: { owner: root, group: root, mode: 0755, mtime: "{{ .Env.RELEASE_DATE }}" }
    files:
      - src: README.md
        info: &text { owner: root, group: root, mode: 0644, mtime: "{{ .Env.RELEASE_DATE }}" }
      - { src: LICENSE*, info: *text }
      - { src: build/release/extra/completions/*, dst: completions, info: *text }
      - { src: build/release/extra/man/*, dst: man/man1, info: *text }

nfpms:
  - file_name_template: "keyraft_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    formats: [deb, rpm]
    maintainer: The Keyraft project
    homepage: https://github.com/keyraft/keyraft
    description: |-
      Clustered OAuth 2 token service
      Any node issues tokens, and every gateway refuses a revoked token a moment
      later. This package has the node, the gateway and the command line.
    section: net
    priority: optional
    mtime: "{{ .Env.RELEASE_DATE }}"
    umask: 0o022
    deb:
      predepends: [passwd]
    rpm:
      buildhost: reproducible
    overrides:
      deb:
        recommends: [ca-certificates, libssl3] # without it, the node makes RSA signatures itself
      rpm:
        dependencies: [/usr/sbin/useradd]
        recommends: [ca-certificates, "libcrypto.so.3()(64bit)"]
    scripts:
      preinstall: packaging/linux/preinstall.sh
      postinstall: packaging/linux/postinstall.sh
      preremove: packaging/linux/preremove.sh
      postremove: packaging/linux/postremove.sh
    contents:
      - { dst: /etc/keyraft, type: dir, file_info: { mode: 0755, mtime: "{{ .Env.RELEASE_DATE }}" } }
      - src: packaging/linux/keyraft.yaml
        dst: /etc/keyraft/keyraft.yaml
        type: config|noreplace
        file_info: { mode: 0640, group: keyraft, mtime: "{{ .Env.RELEASE_DATE }}" }
      - src: packaging/linux/gateway.yaml
        dst: /etc/keyraft/gateway.yaml
        type: config|noreplace
        file_info: { mode: 0640, group: keyraft-gateway, mtime: "{{ .Env.RELEASE_DATE }}" }
      - src: packaging/linux/*.service
        dst: /usr/lib/systemd/system/
        file_info: &file { mode: 0644, mtime: "{{ .Env.RELEASE_DATE }}" }
      - { src: build/release/extra/man/*, dst: /usr/share/man/man1/, file_info: *file }
      - { src: build/release/extra/completions/keyraft.bash, dst: /usr/share/bash-completion/completions/keyraft, file_info: *file }
      - { src: build/release/extra/completions/keyraft.fish, dst: /usr/share/fish/vendor_completions.d/keyraft.fish, file_info: *file }
      - { src: build/release/extra/completions/keyraft.zsh, dst: /usr/share/zsh/vendor-completions/_keyraft, packager: deb, file_info: *file }
      - { src: build/release/extra/completions/keyraft.zsh, dst: /usr/share/zsh/site-functions/_keyraft, packager: rpm, file_info: *file }

# "make release" writes one list of checksums, which also covers the image and the chart.
checksum:
  disable: true
changelog:
  disable: true
release:
  disable: true
