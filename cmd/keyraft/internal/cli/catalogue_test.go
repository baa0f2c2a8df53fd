package cli

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheCatalogueOnTheCommandLine(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).inTenant(t, "shop")
	assert.Contains(t, e.line(0, "api create hr --context /hr").text, "keyraft subscription create hr --application NAME")
	assert.NotContains(t, e.line(0, "api create news --context /news --subscription open").text, "Only subscribers")

	file := filepath.Join(t.TempDir(), "orders.yaml")
	writeTestFile(t, file, "openapi: 3.1.0\ninfo: {title: Orders, description: Takes **orders**.}\npaths: {/a: {get: {summary: Read one}}}")
	e.line(0, "role create reseller")
	e.run(0, "api", "import", file, "--visible-role", "reseller").says("visibility: roles reseller")
	e.line(0, "api update orders --contact-email orders@example.com")
	e.line(0, "export").says("visibility: roles", "contact_email: orders@example.com")
	e.line(0, "api update orders --visibility subscribers")
	e.line(0, "catalogue list").says("Takes orders.")
	e.line(0, "catalogue get orders").says("orders@example.com", "Read one", "Takes **orders**.")
	e.line(0, "catalogue download orders").says(`"openapi": "3.1.0"`)
}
