package peers

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

const (
	openamVersion = "16.0.5"
	tomcatVersion = "10.1.59"
)

// NewOpenAM returns the Peer for an unconfigured OpenAM in Tomcat, installed from Maven. Only connector tests
// use it, and they configure it.
func NewOpenAM() *Peer {
	return &Peer{
		Name:       "openam",
		Version:    openamVersion,
		programs:   []string{"java", "mvn"},
		startLimit: 10 * time.Minute, // 20 s of CPU time, on a machine that others use too
		prepare:    prepareOpenAM,
		command:    openamCommand,
		ready:      openamReady,
	}
}

// prepareOpenAM downloads and unpacks Tomcat and OpenAM (about 350 MB).
func prepareOpenAM(ctx context.Context, f Folders) error {
	folder := filepath.Join(f.Cache, "openam")
	if err := os.MkdirAll(folder, 0o750); err != nil {
		return fmt.Errorf("create the peer's folder: %w", err)
	}

	return runOnce(filepath.Join(folder, "installed"), []byte(openamVersion+" "+tomcatVersion), func() error {
		for _, a := range []struct{ artifact, file, to string }{
			{"org.apache.tomcat:tomcat:" + tomcatVersion + ":zip", "tomcat-" + tomcatVersion + ".zip", "tomcat"},
			{"org.openidentityplatform.openam:openam-server:" + openamVersion + ":war", "openam-server-" + openamVersion + ".war", "openam"},
		} {
			err := run(ctx, folder, nil, "mvn", "--batch-mode", "--quiet", mavenCopy, "-Dartifact="+a.artifact, "-DoutputDirectory="+folder)
			if err != nil {
				return err
			}

			archive, to := filepath.Join(folder, a.file), filepath.Join(folder, a.to)
			if err := os.RemoveAll(to); err != nil { // may hold another version
				return err
			}
			if err := extractZip(archive, to, a.to == "tomcat"); err != nil {
				return err
			}
			if err := os.Remove(archive); err != nil { // Maven keeps its own copy
				return err
			}
		}
		return nil
	})
}

// openamServer is the template for Tomcat's server.xml, with only OpenAM and one HTTP port.
const openamServer = `<Server port="-1"><Service name="Catalina">
  <Connector address="127.0.0.1" port="0"/>
  <Engine name="Catalina" defaultHost="localhost"><Host name="localhost" autoDeploy="false" deployOnStartup="false">
    <Context path="/openam" docBase="%s"/>
  </Host></Engine>
</Service></Server>
`

func openamCommand(f Folders, _ bool) (proc.Spec, error) {
	java, err := javaHome()
	if err != nil {
		return proc.Spec{}, err
	}
	home, err := filepath.Abs(filepath.Join(f.Cache, "openam"))
	if err != nil {
		return proc.Spec{}, err
	}

	tomcat := filepath.Join(home, "tomcat")
	for _, folder := range []string{"conf", "temp"} {
		if err := os.MkdirAll(filepath.Join(f.Data, folder), 0o750); err != nil {
			return proc.Spec{}, fmt.Errorf("create the peer's folder: %w", err)
		}
	}
	web, err := os.ReadFile(filepath.Join(tomcat, "conf", "web.xml"))
	if err != nil {
		return proc.Spec{}, err
	}
	for name, text := range map[string][]byte{"web.xml": web, "server.xml": fmt.Appendf(nil, openamServer, filepath.Join(home, "openam"))} {
		if err := os.WriteFile(filepath.Join(f.Data, "conf", name), text, 0o600); err != nil {
			return proc.Spec{}, err
		}
	}

	args := []string{
		"-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", // tuned for a run of about a minute
		"-Duser.home=" + f.Data, "-Djava.io.tmpdir=" + filepath.Join(f.Data, "temp"),
		"-Dcom.sun.identity.configuration.directory=" + filepath.Join(f.Data, "openam"),
		"-Dcatalina.home=" + tomcat, "-Dcatalina.base=" + f.Data,
	}
	// The same exports as in OpenAM's container image.
	internalPackages := []string{
		"java.base/sun.security.util", "java.base/sun.security.x509", "java.base/sun.security.tools.keytool",
		"java.xml/com.sun.org.apache.xerces.internal.dom", "java.security.jgss/sun.security.krb5",
	}
	for _, pkg := range internalPackages {
		args = append(args, "--add-exports", pkg+"=ALL-UNNAMED")
	}

	return proc.Spec{
		Bin: filepath.Join(java, "bin", "java"),
		Args: append(args, "-cp", filepath.Join(tomcat, "bin", "bootstrap.jar")+":"+filepath.Join(tomcat, "bin", "tomcat-juli.jar"),
			"org.apache.catalina.startup.Bootstrap", "start"),
		Dir: f.Data,
		Env: []string{"JAVA_TOOL_OPTIONS=", "JDK_JAVA_OPTIONS="},
	}, nil
}

// tomcatPort matches the log line that ends Tomcat's startup and captures its port.
var tomcatPort = regexp.MustCompile(`Starting ProtocolHandler \["http-nio-127\.0\.0\.1-auto-\d+-(\d+)"\]`)

// openamReady waits until Tomcat logs its port, which means that OpenAM is up, and returns the URL.
func openamReady(ctx context.Context, p *proc.Process, log string) (string, error) {
	port, err := awaitLogMatch(ctx, p, log, tomcatPort)
	return "http://127.0.0.1:" + port + "/openam", err
}
