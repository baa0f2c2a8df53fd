//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// kind describes one kind of fault.
type kind struct {
	name, group string
	weight      int           // relative frequency; 0 means that only a written schedule uses the kind
	longest     time.Duration // limits the duration of a fault
	// once names a set of kinds of which a round has at most one fault.
	once string
	// vary chooses the details of a fault. other is the name of a random node.
	vary func(f *fault, random *rand.Rand, other string)
	// inject carries a fault out and ends it. It reports whether it observed the fault's effect.
	inject func(r *round, ctx context.Context, f fault) bool
}

// The kinds that other parts of the program need to know.
const (
	kindDiskFull  = "disk-full"
	kindDiskHang  = "disk-hang"
	kindPowerLoss = "power-loss"
	kindClockJump = "clock-jump"
	kindClockSkew = "clock-skew"
	kindRestore   = "restore"
	kindUpgrade   = "upgrade"
)

// losesData names the kinds that destroy a node's data. Two such faults could destroy a majority.
const losesData = "loses data"

func allKinds() []kind {
	const s = time.Second
	return []kind{
		{name: "kill", group: "process", weight: 5, longest: 4 * s, vary: varyProcess, inject: (*round).kill},
		{name: "restart", group: "process", weight: 2, longest: s, vary: varyRestart, inject: (*round).kill},
		{name: "stop", group: "process", weight: 4, longest: 6 * s, vary: varyProcess, inject: (*round).pause},
		{name: "stall", group: "process", weight: 3, longest: 6 * s, vary: varyStall, inject: (*round).stall},
		{name: "hang-in-snapshot", group: "process", longest: 60 * s, inject: (*round).hangInSnapshot},
		{name: "terminate", group: "process", weight: 2, longest: 2 * s, vary: varyProcess, inject: (*round).terminate},
		{name: "partition", group: "network", weight: 5, longest: 8 * s, vary: varyPartition, inject: (*round).partition},
		{name: "split", group: "network", weight: 2, longest: 8 * s, vary: varyPeer, inject: (*round).split},
		{name: "one-way", group: "network", weight: 3, longest: 8 * s, vary: varyDirection, inject: (*round).cutOneWay},
		{name: "reset", group: "network", weight: 3, longest: 5 * s, vary: varyDirection, inject: (*round).resetLinks},
		{name: "refuse", group: "network", weight: 3, longest: 4 * s, vary: varyRefusal, inject: (*round).refuseLinks},
		{name: "delay", group: "network", weight: 2, longest: 8 * s, vary: varyDelay, inject: (*round).delayLinks},
		{name: "write-error", group: "disk", weight: 2, longest: 3 * s, vary: varyAmount, inject: (*round).failWrites},
		{name: kindDiskFull, group: "disk", weight: 2, longest: 6 * s, inject: (*round).fillDisk},
		{name: kindDiskHang, group: "disk", weight: 2, longest: 6 * s, inject: (*round).hangDisk},
		{name: kindPowerLoss, group: "disk", weight: 3, longest: 2 * s, vary: varyPower, inject: (*round).cutPower},
		{name: "damage", group: "disk", weight: 2, longest: s, once: losesData, vary: varyAmount, inject: (*round).damageFile},
		{name: "forget", group: "disk", longest: 5 * s, inject: (*round).forgetWrites},
		{name: kindClockJump, group: "clock", weight: 2, longest: 8 * s, vary: varyJump, inject: (*round).shiftClock},
		{name: kindClockSkew, group: "clock", weight: 1, longest: 8 * s, vary: varySkew, inject: (*round).shiftClock},
		{name: "transfer", group: "membership", weight: 3, longest: s, inject: (*round).transferLeader},
		{name: "replace", group: "membership", weight: 2, longest: 2 * s, once: losesData, inject: (*round).replaceNode},
		{name: "join", group: "membership", weight: 1, longest: s, once: "join", vary: varyAmount, inject: (*round).joinNode},
		{name: kindRestore, group: "restore", weight: 3, longest: 6 * s, once: kindRestore, inject: (*round).restoreBackup},
		{name: kindUpgrade, group: "upgrade", weight: 5, longest: s, inject: (*round).upgradeNode},
		{name: "hide-gateway", group: "gateway", weight: 2, longest: 6 * s, vary: varyPower, inject: (*round).hideGateway},
		{name: "kill-gateway", group: "gateway", weight: 2, longest: 3 * s, inject: (*round).killGateway},
		{name: "restore-gateway", group: "gateway", weight: 1, longest: 3 * s, inject: (*round).restoreGateway},
		{name: "delete-gateway", group: "gateway", weight: 1, longest: 6 * s, once: "delete-gateway", inject: (*round).deleteGateway},
		{name: "flood", group: "overload", weight: 1, longest: s, inject: (*round).floodNode},
		{name: "no-files", group: "overload", weight: 1, longest: 4 * s, inject: (*round).exhaustFiles},
	}
}

func findKind(name string) (kind, bool) {
	for _, k := range allKinds() {
		if k.name == name {
			return k, true
		}
	}
	return kind{}, false
}

// chooseKinds returns the kinds and groups that are named in only, or all kinds if only is empty.
func chooseKinds(only []string, canUpgrade bool) ([]kind, error) {
	usable := slices.DeleteFunc(allKinds(), func(k kind) bool { return k.weight == 0 || k.name == kindUpgrade && !canUpgrade })
	for _, name := range only {
		if !slices.ContainsFunc(usable, func(k kind) bool { return k.name == name || k.group == name }) {
			return nil, fmt.Errorf("-only: %q is no kind or group of faults, or it needs -old", name)
		}
	}
	return slices.DeleteFunc(usable, func(k kind) bool {
		return len(only) > 0 && !slices.Contains(only, k.name) && !slices.Contains(only, k.group)
	}), nil
}

func varyProcess(f *fault, random *rand.Rand, _ string) {
	f.Node = pick(random, append(slices.Repeat([]string{f.Node}, 8), targetAll, targetGateway)...)
}

// varyRestart lets the leader come back before its followers time out.
func varyRestart(f *fault, _ *rand.Rand, _ string) {
	f.Node = targetLeader
	f.For = 0
}

func varyStall(f *fault, random *rand.Rand, _ string) { f.Amount = pick[int64](random, 300, 700, 2000) }

func varyRefusal(f *fault, _ *rand.Rand, other string) {
	f.Node = targetLeader
	f.Peer = other
}

func varyPower(f *fault, random *rand.Rand, _ string) {
	f.Node = pick(random, f.Node, f.Node, f.Node, targetAll)
}

func varyPeer(f *fault, _ *rand.Rand, other string) { f.Peer = other }

func varyPartition(f *fault, random *rand.Rand, other string) {
	f.Node = pick(random, f.Node, f.Node, f.Node, f.Node, targetGateway)
	f.Peer = pick(random, targetAll, targetAll, other)
}

func varyDirection(f *fault, random *rand.Rand, other string) {
	varyPartition(f, random, other)
	if random.IntN(2) == 0 {
		f.Node, f.Peer = f.Peer, f.Node
	}
}

func varyDelay(f *fault, random *rand.Rand, other string) {
	varyDirection(f, random, other)
	f.Amount = pick[int64](random, 20, 150, 600)
}

func varyAmount(f *fault, random *rand.Rand, _ string) { f.Amount = random.Int64N(1 << 30) }

// varySkew chooses an offset that the cluster tolerates.
func varySkew(f *fault, random *rand.Rand, _ string) {
	f.Amount = pick[int64](random, -1, 1) * (1000 + random.Int64N(2000))
}

// varyJump chooses an offset between two minutes and two years. The random part keeps two wrong clocks from
// agreeing with each other.
func varyJump(f *fault, random *rand.Rand, _ string) {
	size := pick(random, 2*time.Minute, 2*time.Hour, 365*24*time.Hour).Milliseconds()
	f.Amount = pick[int64](random, -1, 1) * (size + random.Int64N(size))
}
