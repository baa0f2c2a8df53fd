// Package format0 tests what this build does with the data of builds from before format 1. testdata/record.sh has recorded it with
// their own programs.
package format0
