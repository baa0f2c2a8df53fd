// Package e2e tests nodes and gateways as real processes, with real disks and ports. The tests kill, pause,
// partition and restart them. Test names cite the codes of the faults and attacks that they inject.
//
// KEYRAFT_BIN selects the program, for example one with the race detector. KEYRAFT_E2E_KEEP names a folder in
// which to keep data and logs.
//
// Package proc starts the processes.
package e2e
