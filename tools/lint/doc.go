// Package lint tests run.sh, which lints everything but the main Go module (docs/internals/testing.md).
package lint
