package peers

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/keyraft/keyraft/tools/proc"
)

// NewKeycloakOnDisk returns a Keycloak that keeps its database in Folders.Data, so that ExportKeycloak can
// read it later. At its start it imports the realm files in the subfolder "import" of Folders.Data.
func NewKeycloakOnDisk() *Peer {
	p := NewKeycloak()
	p.command = func(f Folders, _ bool) (proc.Spec, error) {
		spec, err := keycloakOnDisk(f, "start", "--cache=local", "--http-enabled=true", "--http-host=127.0.0.1",
			"--http-port=0", "--hostname-strict=false")
		spec.Args = slices.Insert(spec.Args, 0, "-Dkeycloak.migration.dir="+filepath.Join(f.Data, "import"))
		return spec, err
	}
	return p
}

// ExportKeycloak runs "kc.sh export" with args on the database of a NewKeycloakOnDisk that has stopped.
func ExportKeycloak(ctx context.Context, f Folders, args ...string) error {
	spec, err := keycloakOnDisk(f, "export", args...)
	if err != nil {
		return err
	}
	return run(ctx, spec.Dir, spec.Env, spec.Bin, spec.Args...)
}

// keycloakOnDisk returns the Java command line for a command of kc.sh that uses the database in f.Data.
func keycloakOnDisk(f Folders, command string, args ...string) (proc.Spec, error) {
	spec, err := keycloakCommand(f, false)
	if err != nil {
		return spec, err
	}
	database := "--db-url=jdbc:h2:file:" + filepath.Join(f.Data, "keycloak") + ";NON_KEYWORDS=VALUE;DB_CLOSE_ON_EXIT=FALSE;DB_CLOSE_DELAY=0"
	spec.Args = slices.Concat(
		[]string{"-XX:TieredStopAtLevel=1"}, // the process is too short-lived to gain from more compilation
		spec.Args[:slices.Index(spec.Args, "start")],
		[]string{command, "--optimized", database}, args)
	return spec, nil
}
