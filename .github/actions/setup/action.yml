name: Set up
description: Installs Go, Node.js, the JDK and Maven, and restores what earlier runs of the same suites have downloaded and compiled.

inputs:
  suites:
    description: The name under which the cache is kept.
    required: true

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27"
        cache: false # its one cache would be that of whichever job ends first
    - uses: actions/setup-node@v6
      with:
        node-version: 26
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - uses: stCarolas/setup-maven@v5
      with:
        maven-version: 3.10.3
    - shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        echo "MAVEN_ARGS=-Dmaven.repo.local=$HOME/.m2/repository" >>"$GITHUB_ENV" # Java ignores HOME, which a job's container changes
        echo "WEEK=$(date +%G-%V)" >>"$GITHUB_ENV"
    # A cache never changes under its key, so the week is part of it.
    - uses: actions/cache@v4
      with:
        path: |
          ~/.cache
          ~/.m2/repository
          ~/.npm
          ~/go/pkg/mod
        key: ${{ inputs.suites }}/${{ env.WEEK }}/${{ hashFiles('**/go.sum', '**/package-lock.json', '**/pom.xml', '**/requirements.txt') }}
        restore-keys: |
          ${{ inputs.suites }}/
          merge/
