package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOpeningSignUpListsTheOpenAPIsAndNeedsYes(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(1, "tenant set default sign_up=open").says("that they can call: none", "add --yes").wroteNothing()
	e.line(1, "tenant create acme sign_up=open").says("add --yes").wroteNothing()

	e.line(0, "tenant create acme")
	e.line(0, "api create weather --subscription open --partners --tenant acme")
	e.line(0, "api create payroll --subscription open --tenant acme")
	for _, mode := range []string{"approval", "open"} {
		refused := e.line(1, "tenant set acme sign_up="+mode).says("that they can call: weather", "add --yes").wroteNothing()
		assert.NotContains(t, refused.text, "payroll")
		assert.Equal(t, 1, e.answer("n", "tenant set acme sign_up="+mode).code)
		e.line(0, "tenant set acme --yes sign_up="+mode).says("that they can call: weather")
	}
	for _, mode := range []string{"open", "approval", "off"} {
		e.line(0, "tenant set acme sign_up="+mode)
	}

	const file = "{kind: Tenant, name: acme, spec: {sign_up: open}}"
	e.apply(1, file).says("the open APIs weather", "add --yes").wroteNothing()
	e.apply(0, file, "--yes")
	e.apply(0, file).says("No changes")
}

func TestAnAPIIsOpenedToPartnersByName(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	assert.Equal(t, true, e.object("api create orders --partners")["partners"])
	assert.NotContains(t, e.object("api update orders --partners=false"), "partners")
	assert.Subset(t, e.object("api update orders --public-docs --title Orders"), map[string]any{"public_docs": true, "title": "Orders"})
	assert.NotContains(t, e.object("api update orders --public-docs=false --partners=false"), "public_docs")
	assert.Equal(t, true, e.object("api update orders --visible-role partner")["partners"])
}
