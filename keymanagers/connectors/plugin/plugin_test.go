package plugin

import (
	"context"
	"crypto/sha256"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/validation"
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

func (p faultyPlugin) Update(ctx context.Context, r *sdk.ClientRequest) (*sdk.Client, error) {
	return p.Read(ctx, r)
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
	require.Empty(t, errs)
	t.Cleanup(h.Close)
	return h
}

// TestMisbehavingPluginIsKilled checks that a misbehaving plug-in is killed and that the caller gets a descriptive
// error.
func TestMisbehavingPluginIsKilled(t *testing.T) {
	t.Setenv("KEYRAFT_TEST_SECRET", "of the node")
	own, err := os.Executable()
	require.NoError(t, err)
	good := program(t, "naughty", own)
	h := load(t, good)
	h.all[0].limit = testwait.Patience
	c, err := h.newConnector(keymanagers.Config{Name: "corp", Settings: keymanagers.Settings{pluginField: {"naughty"}}})
	require.NoError(t, err)
	_, ok := c.(keymanagers.SecretRotator)
	assert.False(t, ok, "it has an ability that it doesn't declare")
	_, ok = c.(keymanagers.Introspector)
	assert.True(t, ok, "it lacks an ability that it declares")
	read := func(name string) (keymanagers.Client, error) {
		return c.Read(t.Context(), keymanagers.Client{ID: "x", Name: name})
	}
	got, err := read("knows the environment")
	require.NoError(t, err)
	assert.Empty(t, got.Name)
	assert.Empty(t, keymanagers.Client{Scopes: []string{"pay"}}.WithAnswer(got).Scopes, "a scope that the answer lacks is gone")
	assert.Nil(t, got.Management, "an answer without values must not replace the stored ones")
	assert.Implements(t, (*keymanagers.Recreator)(nil), c)
	if _, err := read("is huge"); !errors.Is(err, keymanagers.ErrBusy) && !errors.Is(err, keymanagers.ErrBadResponse) {
		t.Errorf("an answer of more than a megabyte: %v", err)
	}
	neighbour, err := h.newConnector(keymanagers.Config{
		Tenant: "other", Name: "corp", Settings: keymanagers.Settings{pluginField: {"naughty"}},
	})
	require.NoError(t, err)
	ofNeighbour := func() {
		t.Helper()
		got, err := neighbour.Read(t.Context(), keymanagers.Client{ID: "x", Name: "is well"})
		require.NoError(t, err, "at another tenant")
		assert.Equal(t, "is well", got.Name, "at another tenant")
	}
	ofNeighbour()
	first := h.all[0].client
	h.all[0].limit = time.Second
	_, err = read("hangs")
	assert.ErrorIs(t, err, keymanagers.ErrUnreachable, "a plug-in that hangs")
	assert.True(t, first.Exited(), "a plug-in that hangs")
	h.all[0].limit = testwait.Patience
	h.all[0].pause = time.Minute
	ofNeighbour()
	_, err = read("is well")
	assert.ErrorIs(t, err, keymanagers.ErrUnreachable, "started again without a pause")
	assert.ErrorContains(t, err, "started again in", "started again without a pause")
	h.all[0].since = time.Now().Add(-time.Minute) // the pause is over
	got, err = read("is well")
	require.NoError(t, err, "after the pause")
	assert.Equal(t, "is well", got.Name, "after the pause")
	h.all[0].stopIfIdle()
	got, err = read("is well")
	require.NoError(t, err, "after a rest, with no pause")
	assert.Equal(t, "is well", got.Name, "after a rest, with no pause")
	unanswered := false
	_, err = c.Update(keymanagers.OnUnansweredWrite(t.Context(), func() { unanswered = true }), keymanagers.Client{ID: "x", Name: "ends"})
	assert.True(t, unanswered, "its server may have got the write")
	assert.ErrorIs(t, err, keymanagers.ErrUnreachable, "a plug-in that ends")

	other := good
	other.SHA256 = make([]byte, sha256.Size)
	_, errs := Load(t.Context(), []Program{other})
	require.Len(t, errs, 1, "a file of another checksum")
	assert.ErrorContains(t, errs[0], "checksum", "a file of another checksum")
	_, errs = Load(t.Context(), []Program{program(t, "true", "/bin/true")})
	assert.Len(t, errs, 1, "a program that is no plug-in")
}

func TestParsePrograms(t *testing.T) {
	t.Parallel()
	sum := strings.Repeat("ab", 32)
	got, err := ParsePrograms([]string{"acme=/usr/lib/keyraft/acme@sha256:" + sum})
	require.NoError(t, err)
	require.Len(t, got, 1)
	assert.Equal(t, "acme", got[0].Name)
	assert.Equal(t, "/usr/lib/keyraft/acme", got[0].Path)
	assert.Len(t, got[0].SHA256, 32)
	for _, setting := range []string{
		"", "acme", "acme=/x", "acme=x@sha256:" + sum, "acme=/x/../y@sha256:" + sum, "Acme=/x@sha256:" + sum,
		"acme=/x@sha256:" + sum[1:], "acme=/x@md5:" + sum,
	} {
		_, err := ParsePrograms([]string{setting})
		assert.Error(t, err, "%q was taken", setting)
	}
}

// TestMissingPluginErrorExplainsTheSetup checks that the connector type exists without plug-ins, and that its error
// explains how to configure them.
func TestMissingPluginErrorExplainsTheSetup(t *testing.T) {
	t.Parallel()
	h := load(t)
	field := new(validation.FieldError)
	_, err := h.Vendor().New(keymanagers.Config{Settings: keymanagers.Settings{pluginField: {"acme"}}})
	require.ErrorAs(t, err, &field, "a plug-in that isn't there")
	assert.Contains(t, field.Detail, "connector_plugins", "a plug-in that isn't there")
}
