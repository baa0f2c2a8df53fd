// Package upgrade tests that this build takes over from earlier releases (invariant I8, ADR 100).
//
// The folder testdata holds a data folder and a backup of each release, made by that release's own binary.
// "make upgrade-data" records them, and "go test" opens them. Never record a release again: a failure means
// that this build cannot read its data.
//
// ".ci/run upgrade" builds the last release from the Git history and upgrades a running cluster of it.
package upgrade
