package cli

import (
	"strings"
	"testing"
)

func TestCommandsForTheClusterWorkWhileTheEnvironmentNamesATenant(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).inTenant(t, "acme")

	for _, command := range []string{
		"tenant create beta", "tenant list", "tenant get beta", "tenant get acme", "tenant update beta --display-name Beta",
		"tenant suspend beta", "tenant resume beta",
		"tenant token create acme --name CI", "tenant token list acme", "tenant token delete acme CI --yes",
		"gateway register edge", "gateway list", "gateway delete edge --yes",
		"operator members", "operator status", "operator checksum", "operator log-level", "operator join-token",
		"operator admin-token create --name ops", "operator admin-token list", "operator admin-token delete ops --yes",
	} {
		e.run(0, strings.Fields(command)...)
	}

	e.run(2, "operator", "admin-token", "create", "--name", "CI", "--tenant", "acme").says("keyraft tenant token create acme")
}
