package model

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testtypes"
)

// A mutant puts a fault back that the server once had. In its new text, FAULT stands for a condition that is true
// only while this mutant is chosen, so one program can hold all.
type mutant struct{ name, file, old, new string }

var mutants = []mutant{
	{"all-means-our-own", "fsm/revoke_all.go",
		"e.Target = state.ResidentKeyManager", "e.Target = state.ResidentKeyManager; if FAULT { s.endTenantSessions(e); break }"},
	{"deletion-spares-linked-clients", "fsm/application.go",
		"p.ByAdmin = !c.GetByDeveloper()", "p.ByAdmin = !c.GetByDeveloper() && !FAULT"},
	{"revocation-lasts-30-days", "fsm/revoke_external.go",
		"s.externalCutoff(&e, issuedBefore)", "s.externalCutoff(&e, issuedBefore); if FAULT { end = s.now/1000 + 30*86_400 }"},
	{"new-claims-keep-earlier-tokens", "fsm/key_manager.go", "!hasSameNamingClaims(old, next)", "!FAULT && !hasSameNamingClaims(old, next)"},
	{"lost-role-ends-nothing", "fsm/role_review.go",
		"func (r *roleReview) revokeMarkers() {", "func (r *roleReview) revokeMarkers() { if FAULT { return }"},
	{"application-outlives-its-owner", "fsm/suspension.go",
		"|| !hasOwner &&", "|| !FAULT && !hasOwner &&"},
	{"receipt-covers-one-tenant", "httpapi/gatewayapi/receipt.go",
		"for _, e := range b.reach {", "if FAULT { b.reach = nil }; for _, e := range b.reach {"},
	{"follower-cannot-begin-after-an-expiry", "httpapi/gatewayapi/feed.go", "wantsAll: true", "wantsAll: !FAULT"},
	{"restore-spares-tokens", "fsm/restore_tokens.go",
		"endTokens(tenant string) {", "endTokens(tenant string) { if FAULT { return }"},
	{"block-reaches-only-gateways", "fsm/subscribed_tokens.go",
		"changed := cmp.Or(next, old)", "changed := cmp.Or(next, old); if FAULT { return }"},
	{"every-version-must-admit", "fsm/policy/audience.go", "return isRefused", "return isRefused != FAULT"},
	{"any-version-keeps-tokens", "fsm/policy/audience.go",
		"lost = slices.Clone(scopes)", "if FAULT { return true, nil }; lost = slices.Clone(scopes)"},
	{"leaving-one-version-ends-all", "fsm/subscribed_tokens.go", "scopes); keeps {", "scopes); keeps && !FAULT {"},
}

const faultVariable = "KEYRAFT_MODEL_FAULT"

// mutate returns the sources with all mutants, by their path in the module.
func mutate(t *testing.T) map[string]string {
	sources := map[string]string{}
	for _, m := range mutants {
		if sources[m.file] == "" {
			text, err := os.ReadFile("../../" + m.file)
			require.NoError(t, err)
			sources[m.file] = string(text)
		}
		require.Equal(t, 1, strings.Count(sources[m.file], m.old), "adapt the mutant %s to %s", m.name, m.file)
		faulty := strings.ReplaceAll(m.new, "FAULT", fmt.Sprintf("(chosenFault == %q)", m.name))
		sources[m.file] = strings.Replace(sources[m.file], m.old, faulty, 1)
		dir := path.Dir(m.file)
		sources[dir+"/fault.go"] = fmt.Sprintf("package %s\nimport \"os\"\nvar chosenFault = os.Getenv(%q)\n", path.Base(dir), faultVariable)
	}
	return sources
}

func TestMutantsApplyAndCompile(t *testing.T) {
	overlay := map[string]string{}
	for file, text := range mutate(t) {
		overlay["../../"+file] = text
	}
	require.NoError(t, testtypes.Check(overlay))
}

var (
	failedSeed = regexp.MustCompile(`-rapid\.seed=(\d+)`)
	finding    = regexp.MustCompile(`failed after \d+ tests: .*`)
)

func TestSearchFindsOldFaults(t *testing.T) {
	testsuite.Join(t, "model-mutants")
	program := buildMutants(t)
	search := func(fault, seed, histories string) (string, error) {
		cmd := exec.CommandContext(t.Context(), program, "-test.run", "^TestEveryCompleteReceiptIsTrue$")
		cmd.Env = append(os.Environ(), faultVariable+"="+fault, "RAPID_SEED="+seed, "RAPID_CHECKS="+histories, "RAPID_SHRINKTIME=0s")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			out, _ := search(m.name, "1", "200")
			seed := failedSeed.FindStringSubmatch(out)
			require.NotNil(t, seed, "the search has not found it:\n%s", out)
			t.Log(finding.FindString(out))
			out, err := search("", seed[1], "1")
			require.NoError(t, err, "that history also fails without the fault:\n%s", out)
		})
	}
}

// buildMutants compiles the tests of this package with all mutants, and changes no file of the module.
func buildMutants(t *testing.T) (program string) {
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	dir, replace := t.TempDir(), map[string]string{}
	write := func(name, text string) string {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	for file, text := range mutate(t) {
		replace[filepath.Join(root, file)] = write(strings.ReplaceAll(file, "/", "-"), text)
	}
	overlay, program := write("overlay.json", apitest.ToJSON(object{"Replace": replace})), filepath.Join(dir, "model.test")
	out, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", program).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return program
}
