package api

import (
	"context"
	"path"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/builtin"
)

func TestAnUpdateOfABuiltInKeyOverwritesNoLaterChange(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	app := s.createApp("Shop")
	id := s.Expect(201, "POST", app+"/keys", `{"key_type":"PRODUCTION","grant_types":["client_credentials"]}`).Field("consumer_key")
	checked := s.node.LocalView().Client("default", id)
	s.Expect(200, "PATCH", "/admin/v1/clients/"+id, object{"access_token_lifetime": 120})

	view := func(context.Context, state.Freshness) (*state.View, error) { return s.node.LocalView(), nil }
	connector, err := builtin.Vendor(builtin.Config{View: view}).New(keymanagers.Config{Tenant: "default"})
	require.NoError(t, err)
	_, err = connector.Update(t.Context(), keymanagers.Client{ID: id, Application: path.Base(app), Checked: checked})
	assert.ErrorIs(t, err, command.Stale)
}
