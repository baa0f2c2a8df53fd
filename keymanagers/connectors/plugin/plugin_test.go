package plugin

import (
	"context"
	"crypto/sha256"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/keymanagers"
	sdk "github.com/keyraft/keyraft/sdk/plugin"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// TestMain makes this binary a plug-in when it is started as one.
func TestMain(m *testing.M) {
	if os.Getenv(sdk.HandshakeConfig().MagicCookieKey) != "" {
		sdk.Serve(faultyPlugin{})
		return
	}
	os.Exit(m.Run())
}

// faultyPlugin misbehaves in a way selected by the client's name.
type faultyPlugin struct {
	sdk.UnimplementedConnectorServer
}

func (faultyPlugin) Describe(context.Context, *sdk.DescribeRequest) (*sdk.Declaration, error) {
	return &sdk.Declaration{DisplayName: "Naughty", Abilities: []string{"introspect"}}, nil
}

func (faultyPlugin) Read(ctx context.Context, r *sdk.ClientRequest) (*sdk.Client, error) {
	switch r.GetClient().GetName() {
	case "hangs":
		<-ctx.Done()
		time.Sleep(time.Hour) // ignores cancellation
	case "ends":
		os.Exit(1)
	case "is huge":
		return &sdk.Client{Name: strings.Repeat("x", responseLimit+1)}, nil
	case "knows the environment":
		return &sdk.Client{Name: os.Getenv("KEYRAFT_TEST_SECRET")}, nil
	}
	return &sdk.Client{Id: r.GetClient().GetId(), Name: r.GetClient().GetName()}, nil
}

func program(t *testing.T, name, path string) Program {
	t.Helper()
	file, err := os.ReadFile(path)
	require.NoError(t, err)
	sum := sha256.Sum256(file)
	return Program{Name: name, Path: path, SHA256: sum[:]}
}

func load(t *testing.T, programs ...Program) *Host {
	t.Helper()
	h, errs := Load(t.Context(), programs)
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	t.Cleanup(h.Close)
	return h
}

// TestNaughtyPlugins checks that a misbehaving plug-in is killed and that the caller gets a descriptive error.
func TestNaughtyPlugins(t *testing.T) {
	t.Setenv("KEYRAFT_TEST_SECRET", "of the node")
	own, err := os.Executable()
	require.NoError(t, err)
	good := program(t, "naughty", own)
	h := load(t, good)
	h.all[0].limit = testwait.Patience
	c, err := h.newConnector(keymanagers.Config{Name: "corp", Settings: keymanagers.Settings{pluginField: {"naughty"}}})
	require.NoError(t, err)
	if _, ok := c.(keymanagers.SecretRotator); ok {
		t.Error("it has an ability that it doesn't declare")
	}
	if _, ok := c.(keymanagers.Introspector); !ok {
		t.Error("it lacks an ability that it declares")
	}
	read := func(name string) (keymanagers.Client, error) {
		return c.Read(t.Context(), keymanagers.Client{ID: "x", Name: name})
	}
	if got, err := read("knows the environment"); err != nil || got.Name != "" {
		t.Errorf("the plug-in sees %q of the node's environment, %v", got.Name, err)
	}
	if _, err := read("is huge"); !errors.Is(err, keymanagers.ErrBusy) && !errors.Is(err, keymanagers.ErrBadResponse) {
		t.Errorf("an answer of more than a megabyte: %v", err)
	}
	neighbour, err := h.newConnector(keymanagers.Config{Tenant: "other", Name: "corp", Settings: keymanagers.Settings{pluginField: {"naughty"}}})
	require.NoError(t, err)
	ofNeighbour := func() {
		t.Helper()
		if got, err := neighbour.Read(t.Context(), keymanagers.Client{ID: "x", Name: "is well"}); err != nil || got.Name != "is well" {
			t.Errorf("at another tenant: %+v %v", got, err)
		}
	}
	ofNeighbour()
	first := h.all[0].client
	h.all[0].limit = time.Second
	if _, err := read("hangs"); !errors.Is(err, keymanagers.ErrUnreachable) || !first.Exited() {
		t.Errorf("a plug-in that hangs: %v, ended: %t", err, first.Exited())
	}
	h.all[0].limit = testwait.Patience
	h.all[0].pause = time.Minute
	ofNeighbour()
	if _, err := read("is well"); !errors.Is(err, keymanagers.ErrUnreachable) || !strings.Contains(err.Error(), "started again in") {
		t.Errorf("started again without a pause: %v", err)
	}
	h.all[0].since = time.Now().Add(-time.Minute) // the pause is over
	if got, err := read("is well"); err != nil || got.Name != "is well" {
		t.Errorf("after the pause: %+v %v", got, err)
	}
	h.all[0].stopIfIdle()
	if got, err := read("is well"); err != nil || got.Name != "is well" {
		t.Errorf("after a rest, with no pause: %+v %v", got, err)
	}
	if _, err := read("ends"); !errors.Is(err, keymanagers.ErrUnreachable) {
		t.Errorf("a plug-in that ends: %v", err)
	}

	other := good
	other.SHA256 = make([]byte, sha256.Size)
	if _, errs := Load(t.Context(), []Program{other}); len(errs) != 1 || !strings.Contains(errs[0].Error(), "checksum") {
		t.Errorf("a file of another checksum: %v", errs)
	}
	if _, errs := Load(t.Context(), []Program{program(t, "true", "/bin/true")}); len(errs) != 1 {
		t.Errorf("a program that is no plug-in: %v", errs)
	}
}

func TestParsePrograms(t *testing.T) {
	t.Parallel()
	sum := strings.Repeat("ab", 32)
	got, err := ParsePrograms([]string{"acme=/usr/lib/keyraft/acme@sha256:" + sum})
	if err != nil || len(got) != 1 || got[0].Name != "acme" || got[0].Path != "/usr/lib/keyraft/acme" || len(got[0].SHA256) != 32 {
		t.Errorf("%+v %v", got, err)
	}
	for _, wrong := range []string{"", "acme", "acme=/x", "acme=x@sha256:" + sum, "acme=/x/../y@sha256:" + sum, "Acme=/x@sha256:" + sum, "acme=/x@sha256:" + sum[1:], "acme=/x@md5:" + sum} {
		if _, err := ParsePrograms([]string{wrong}); err == nil {
			t.Errorf("%q was taken", wrong)
		}
	}
}

// TestNoPlugins checks that the connector type exists without plug-ins, and that its error explains how to
// configure them.
func TestNoPlugins(t *testing.T) {
	t.Parallel()
	h := load(t)
	field := new(keymanagers.FieldError)
	if _, err := h.Vendor().New(keymanagers.Config{Settings: keymanagers.Settings{pluginField: {"acme"}}}); !errors.As(err, &field) || !strings.Contains(field.Detail.String(), "connector_plugins") {
		t.Errorf("a plug-in that isn't there: %v", err)
	}
}
