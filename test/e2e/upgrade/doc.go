// Package upgrade tests that this build can take over from every earlier one (invariant I8, ADR 16).
//
// The folder testdata has a recording of each closed format: two data folders and a backup, made by the program of the
// commit that closed it, with what that program showed and how its gateway answered. "make upgrade-data" makes one, and
// "go test" opens them. Never record a format again: a failure means that this build cannot read its data.
//
// ".ci/run upgrade" upgrades running clusters: from the newest recorded commit to this build, and from this build to one
// with a made-up next feature level.
package upgrade
