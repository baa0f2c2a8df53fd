package peers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

const keycloakVersion = "26.7.3"

// mavenCopy is the Maven plugin goal that downloads a distribution. Its version is pinned for
// reproducibility.
const mavenCopy = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy"

// NewKeycloak returns the Peer for Keycloak's Maven distribution, which issues only JWTs. Benchmarks use
// keycloak/realm.json, and connector tests use keycloak/keyraft-realm.json.
func NewKeycloak() *Peer {
	const realm = "/realms/bench/protocol/openid-connect/token"
	return &Peer{
		Name:       "keycloak",
		Title:      "Keycloak (Java)",
		Version:    keycloakVersion,
		Workloads:  []Workload{JWTES256, JWTRS256, PrivateKeyJWT, Introspect, Login, Refresh},
		Warmup:     45 * time.Second,
		issuerPath: "/realms/bench",
		programs:   []string{"java", "mvn", "taskset"},
		startLimit: 10 * time.Minute, // setup takes 40 s of CPU time, or minutes on a busy core
		prepare:    func(ctx context.Context, f Folders) error { return prepareKeycloak(ctx, f) },
		command:    keycloakCommand,
		ready:      keycloakReady,
		issue: map[Workload]issue{
			JWTES256:      {path: realm, client: "bench-es256"},
			JWTRS256:      {path: realm, client: "bench-rs256"},
			PrivateKeyJWT: {path: realm, client: "bench-key", signed: true},
		},
		introspect:    introspect{path: realm + "/introspect", token: JWTES256},
		authorizePath: "/realms/bench/protocol/openid-connect/auth",
	}
}

// NewKeycloakTransmitter returns a Keycloak that sends Shared Signals events. It is installed apart, so that the
// feature does not weigh on benchmarks.
func NewKeycloakTransmitter() *Peer {
	p := NewKeycloak()
	p.prepare = func(ctx context.Context, f Folders) error {
		f.Cache = filepath.Join(f.Cache, "ssf")
		return prepareKeycloak(ctx, f, "--features=ssf")
	}
	p.command = func(f Folders, _ bool) (proc.Spec, error) {
		f.Cache = filepath.Join(f.Cache, "ssf")
		spec, err := keycloakCommand(f, false)
		const option = "--spi-ssf-transmitter--default--"
		spec.Args = slices.Concat([]string{"-XX:TieredStopAtLevel=1"}, spec.Args, // it starts sooner
			[]string{option + "allow-insecure-push-targets=true", option + "outbox-drainer-interval=2s"})
		return spec, err
	}
	return p
}

// WithJavaOption returns p, whose program must be Java, with one more option for that.
func (p *Peer) WithJavaOption(option string) *Peer {
	next := *p
	next.command = func(f Folders, pinned bool) (proc.Spec, error) {
		spec, err := p.command(f, pinned)
		spec.Args = append([]string{option}, spec.Args...)
		return spec, err
	}
	return &next
}

func keycloakHome(f Folders) (string, error) {
	return filepath.Abs(filepath.Join(f.Cache, "keycloak", "keycloak-"+keycloakVersion))
}

// prepareKeycloak downloads Keycloak (about 170 MB) and runs its build step, which selects the database type.
func prepareKeycloak(ctx context.Context, f Folders, options ...string) error {
	home, err := keycloakHome(f)
	if err != nil {
		return err
	}
	java, err := javaHome()
	if err != nil {
		return err
	}

	imports := filepath.Join(home, "data", "import")
	if err := os.MkdirAll(imports, 0o750); err != nil {
		return fmt.Errorf("create the peer's folder: %w", err)
	}
	for from, to := range map[string]string{"realm.json": "bench-realm.json", "keyraft-realm.json": "keyraft-realm.json"} {
		realm, err := os.ReadFile(filepath.Join(f.Source, "keycloak", from))
		if err != nil {
			return fmt.Errorf("read its realm (is the source folder the one in the repository?): %w", err)
		}
		if err := os.WriteFile(filepath.Join(imports, to), realm, 0o600); err != nil {
			return err
		}
	}

	build := append([]string{"build", "--db=dev-mem"}, options...)
	return runOnce(filepath.Join(home, "installed"), fmt.Append(nil, keycloakVersion, build), func() error {
		folder := filepath.Dir(home)
		if err := run(ctx, folder, nil, "mvn", "--batch-mode", "--quiet", mavenCopy,
			"-Dartifact=org.keycloak:keycloak-quarkus-dist:"+keycloakVersion+":zip", "-DoutputDirectory="+folder); err != nil {
			return err
		}

		archive := filepath.Join(folder, "keycloak-quarkus-dist-"+keycloakVersion+".zip")
		if err := extractZip(archive, home, true); err != nil {
			return err
		}
		if err := os.Remove(archive); err != nil { // Maven keeps its own copy
			return err
		}
		return run(ctx, home, []string{"JAVA_HOME=" + java}, "bin/kc.sh", build...)
	})
}

// keycloakCommand returns the Java command line that bin/kc.sh would run. Running Java directly lets the
// benchmark measure and kill the right process.
func keycloakCommand(f Folders, _ bool) (proc.Spec, error) {
	home, err := keycloakHome(f)
	if err != nil {
		return proc.Spec{}, err
	}
	java, err := javaHome()
	if err != nil {
		return proc.Spec{}, err
	}

	return proc.Spec{
		Bin: filepath.Join(java, "bin", "java"),
		Args: slices.Concat([]string{
			"-Djava.util.concurrent.ForkJoinPool.common.threadFactory=io.quarkus.bootstrap.forkjoin.QuarkusForkJoinWorkerThreadFactory",
			"-XX:MetaspaceSize=96M", "-XX:MaxMetaspaceSize=256m", "-Dfile.encoding=UTF-8", "-XX:+ExitOnOutOfMemoryError",
			"-Djava.security.egd=file:/dev/urandom", "-XX:+UseG1GC", "-Xms64m", "-Xmx512m",
			"--add-opens=java.base/java.util=ALL-UNNAMED", "--add-opens=java.base/java.util.concurrent=ALL-UNNAMED",
			"--add-opens=java.base/java.security=ALL-UNNAMED", "--add-opens=java.base/java.lang=ALL-UNNAMED",
			"--enable-native-access=ALL-UNNAMED", "-Duser.language=en", "-Duser.country=US",
			"-Dkc.home.dir=" + home, "-Djboss.server.config.dir=" + filepath.Join(home, "conf"),
			"-Djava.util.logging.manager=org.jboss.logmanager.LogManager", "-Dpicocli.disable.closures=true",
			"-Dquarkus-log-max-startup-records=10000",
			"-cp", filepath.Join(home, "lib", "quarkus-run.jar"), "io.quarkus.bootstrap.runner.QuarkusEntryPoint",
		}, []string{
			"start", "--optimized", "--import-realm", "--cache=local", // no clustering and no cluster port
			"--http-enabled=true", "--http-host=127.0.0.1", "--http-port=0", "--hostname-strict=false",
		}),
		Dir: home,
		Env: []string{"JAVA_TOOL_OPTIONS=", "JDK_JAVA_OPTIONS="},
	}, nil
}

// javaHome locates a JDK. It tries JAVA_HOME, the newest JDK in /usr/lib/jvm, and then PATH.
func javaHome() (string, error) {
	if home := os.Getenv("JAVA_HOME"); home != "" {
		return home, nil
	}
	best, bestMajor := "", 0
	homes, err := filepath.Glob("/usr/lib/jvm/*")
	if err != nil {
		return "", err
	}
	for _, home := range homes {
		if major := javaMajor(home); major > bestMajor {
			best, bestMajor = home, major
		}
	}
	if best != "" {
		return best, nil
	}
	java, err := exec.LookPath("java")
	if err != nil {
		return "", errors.New("no java: set JAVA_HOME to a JDK of version 21 or newer")
	}
	if java, err = filepath.EvalSymlinks(java); err != nil {
		return "", err
	}
	return filepath.Dir(filepath.Dir(java)), nil
}

// javaVersion matches the major version in a JDK's "release" file, such as JAVA_VERSION="25.0.1".
var javaVersion = regexp.MustCompile(`(?m)^JAVA_VERSION="(\d+)`)

// javaMajor returns the major version of the JDK in home, or 0 if there is no JDK.
func javaMajor(home string) int {
	text, err := os.ReadFile(filepath.Join(home, "release"))
	if err != nil {
		return 0
	}
	found := javaVersion.FindSubmatch(text)
	if found == nil {
		return 0
	}
	major, err := strconv.Atoi(string(found[1]))
	if err != nil {
		return 0
	}
	return major
}

// listening matches the log line that ends Keycloak's startup and captures its URL.
var listening = regexp.MustCompile(`started in .*Listening on: (http://127\.0\.0\.1:\d+)`)

func keycloakReady(ctx context.Context, p *proc.Process, log string) (string, error) {
	return awaitLogMatch(ctx, p, log+".out", listening)
}

// awaitLogMatch polls a process's log file until pattern matches, and returns the first capture group.
func awaitLogMatch(ctx context.Context, p *proc.Process, file string, pattern *regexp.Regexp) (string, error) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		out, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		if found := pattern.FindSubmatch(out); found != nil {
			return string(found[1]), nil
		}
		select {
		case <-tick.C:
		case <-p.Done():
			return "", errors.New("the process exited before it was ready")
		case <-ctx.Done():
			return "", fmt.Errorf("the process was not ready in time: %w", ctx.Err())
		}
	}
}
