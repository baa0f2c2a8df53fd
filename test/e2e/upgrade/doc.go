// Package upgrade tests that one release can take over from another (invariant I8, ADR 16).
//
// The folder testdata gets a data folder and a backup of each release, made by that release's own binary.
// "make upgrade-data" records them, and "go test" opens them, together with a fresh recording of this build. Never
// record a release again: a failure means that this build cannot read its data.
//
// ".ci/run upgrade" upgrades running clusters: from the last release to this build, and from this build to one with
// a made-up next feature level.
package upgrade
