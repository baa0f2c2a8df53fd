version: "2"
run:
  timeout: 30m
linters:
  default: standard
  enable:
    - bodyclose
    - copyloopvar
    - durationcheck
    - errorlint
    - forbidigo
    - makezero
    - misspell
    - nolintlint
    - unconvert
    - unparam
    - wastedassign
  settings:
    errorlint:
      errorf: false # a second %w would let callers depend on an error that is only informational
    forbidigo:
      forbid:
        - pattern: ^synctest\.Test$
          msg: use faketime.RunInProcess, which is safe under the race detector
    staticcheck:
      checks: ["all", "-QF*", "-ST1000", "-ST1003", "-ST1016", "-ST1020", "-ST1021", "-ST1022"]
  exclusions:
    generated: strict
    rules:
      - path: test/(testutil/faketime|sim)/ # both run on one thread
        linters: [forbidigo]
      - path: _test\.go
        linters: [errcheck, unparam, bodyclose, errorlint]
      - path: _test\.go
        text: SA1019
