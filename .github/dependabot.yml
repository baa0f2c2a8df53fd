# Only what users run or build with is updated. The tests pin other people's programs on purpose, and name their versions.
version: 2

updates:
  - package-ecosystem: gomod
    directories: [/, /packaging, /tools/thirdparty, /tools/oapi-codegen]
    schedule: {interval: weekly}
    groups:
      go: {update-types: [minor, patch]}
    # These four go up only together (CONTRIBUTING.md, rule 10).
    ignore:
      - {dependency-name: github.com/hashicorp/raft, versions: ['>= 1.8.0']}
      - {dependency-name: github.com/hashicorp/raft-boltdb/v2, versions: ['>= 2.4.0']}
      - {dependency-name: github.com/hashicorp/memberlist, versions: ['>= 0.7.0']}
      - {dependency-name: github.com/hashicorp/go-metrics, versions: ['>= 0.7.0']}

  # The built portal is committed, so run "make portal" on these pull requests.
  - package-ecosystem: npm
    directories: [/web/portal, /sdk/node, /tools/lint]
    schedule: {interval: monthly}
    groups:
      npm: {update-types: [minor, patch]}

  - package-ecosystem: maven
    directories: [/sdk/java, /tools/lint]
    schedule: {interval: monthly}

  - package-ecosystem: pip
    directories: [/sdk/python, /tools/docs, /tools/lint]
    schedule: {interval: monthly}

  - package-ecosystem: github-actions
    directories: [/, /.github/actions/setup]
    schedule: {interval: monthly}
