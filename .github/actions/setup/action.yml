name: Set up
description: Installs Go, Node.js, the JDK and Maven, and restores what the merge job has downloaded and compiled.

inputs:
  save-cache:
    description: Whether the job saves the cache at its end. Only one job may, or they would evict each other's.
    default: "false"

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v7
      with:
        go-version: "1.27"
        cache: false # its one cache would be that of whichever job ends first
    - uses: actions/setup-node@v7
      with:
        node-version: 26
        package-manager-cache: false
    - uses: actions/setup-java@v6
      with:
        distribution: temurin
        java-version: 25
    - uses: stCarolas/setup-maven@v5.1 # the tag v5 has stayed at a release for Node.js 20
      with:
        maven-version: 3.10.3
    - shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        echo "MAVEN_ARGS=-Dmaven.repo.local=$HOME/.m2/repository" >>"$GITHUB_ENV" # Java ignores HOME, which a job's container changes
        echo "WEEK=$(date +%G-%V)" >>"$GITHUB_ENV"

    # A cache never changes under its key, so the week is part of it. Both steps must name the same paths, or they find no cache.
    - if: inputs.save-cache == 'true'
      uses: actions/cache@v6
      with:
        path: |
          ~/.cache
          ~/.m2/repository
          ~/.npm
          ~/go/pkg/mod
        key: merge/${{ env.WEEK }}/${{ hashFiles('**/go.sum', '**/package-lock.json', '**/pom.xml', '**/requirements.txt') }}
        restore-keys: merge/
    - if: inputs.save-cache != 'true'
      uses: actions/cache/restore@v6
      with:
        path: |
          ~/.cache
          ~/.m2/repository
          ~/.npm
          ~/go/pkg/mod
        key: merge/${{ env.WEEK }}/
        restore-keys: merge/
