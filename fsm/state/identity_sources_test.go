package state

import (
	"encoding/base64"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestNoPasskeyCanHaveTheIDOfALinkedAccount(t *testing.T) {
	t.Parallel()
	_, err := base64.RawURLEncoding.DecodeString(LinkedAccountID("corp", "alice"))
	assert.Error(t, err, "a passkey's ID is the base64url form of bytes that its user chooses")
}
