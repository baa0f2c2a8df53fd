package integrations

import (
	"fmt"

	"github.com/keyraft/keyraft/test/testutil/testjava"
)

// startIcebergCatalog runs the REST catalog from Iceberg's test jar on a port of the page. It checks no tokens.
// Iceberg's libraries are in the folder lib of the returned project.
func (g *guide) startIcebergCatalog(port int) (project string) {
	g.t.Helper()
	project = g.buildMaven("iceberg", "1.12.0", testjava.CopyJars)
	g.startScript(fmt.Sprintf(`exec java -cp "%[1]s/lib/*" %[1]s/Catalog.java %d`, project, g.ports[port]), port)
	return project
}
