// Package testjava installs Spring Boot and Kafka with the library of sdk/java, and talks to Kafka brokers.
package testjava

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// The versions that Install downloads.
const (
	SpringVersion = "4.2.1"
	KafkaVersion  = "4.2.0"
)

const (
	// CopyJars is the Maven goal that puts a project's libraries into the folder lib.
	CopyJars = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies -DoutputDirectory=lib"
	// QuickJVM makes a JVM that lives for a minute need less CPU.
	QuickJVM = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
)

// Install returns a folder with the jars in spring/lib and kafka/lib, and the applications example.Api and example.Web
// in spring/classes. It builds them again only after a source file has changed.
func Install(t testing.TB) string {
	t.Helper()
	testsuite.Program(t, "mvn", "maven")
	testsuite.Program(t, "javac", "default-jdk-headless")
	module, err := exec.CommandContext(t.Context(), "go", "env", "GOMOD").Output()
	require.NoError(t, err)
	root := filepath.Dir(strings.TrimSpace(string(module)))
	library, projects := root+"/sdk/java", root+"/test/testutil/testjava/testdata"
	script := `cp -r "$LIBRARY"/{pom.xml,src} "$PROJECTS"/* .
		mvn -q -B install -Dmaven.test.skip
		mvn -q -B -f spring -Dprogram.version=` + SpringVersion + " " + CopyJars + `
		javac -proc:none -cp 'spring/lib/*' -d spring/classes spring/*.java
		mvn -q -B -f kafka -Dprogram.version=` + KafkaVersion + " " + CopyJars + `
		cp target/keyraft-*.jar kafka/lib # ` + HashSources(t, library+"/pom.xml", library+"/src/main", projects)
	return testsuite.InstallOnce(t, script, "LIBRARY="+library, "PROJECTS="+projects, "JAVA_TOOL_OPTIONS="+QuickJVM)
}

// HashSources returns a hash of the contents of the given files and folders.
func HashSources(t testing.TB, paths ...string) string {
	t.Helper()
	sum := sha256.New()
	for _, root := range paths {
		require.NoError(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			text, err := os.ReadFile(path)
			sum.Write(text)
			return err
		}))
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}
