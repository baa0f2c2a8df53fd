package l10n

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

var german = NewCatalogue(map[string]string{
	"role":               "Rolle",
	"unknown kind %s":    "Unbekannte Art: %s",
	"it is down":         "Er ist gestört.",
	"server %q says: %w": "Server %q meldet: %w",
	"%d%% of %.4s used":  "Von %.4[2]s sind %[1]d%% belegt.",
	"broken %s":          "Kaputt %s %s",
})

func TestTranslate(t *testing.T) {
	t.Parallel()
	down := NewError("it is down")
	for name, tt := range map[string]struct {
		text            Text
		english, german string
	}{
		"nested message":  {Format("unknown kind %s", New("role")), "unknown kind role", "Unbekannte Art: Rolle"},
		"string argument": {Format("unknown kind %s", "role"), "unknown kind role", "Unbekannte Art: role"},
		"verbs in input":  {Format("unknown kind %s", errors.New("%s%%")), "unknown kind %s%%", "Unbekannte Art: %s%%"},
		"argument order":  {Format("%d%% of %.4s used", 5, "disk1"), "5% of disk used", "Von disk sind 5% belegt."},
		"nested error":    {FromError(Errorf("server %q says: %w", "a", down)), `server "a" says: it is down`, `Server "a" meldet: Er ist gestört.`},
		"fmt wrapper":     {FromError(fmt.Errorf("a%%s: %w: %w", down, io.EOF)), "a%s: it is down: EOF", "a%s: Er ist gestört: EOF"},
		"filter":          {Format("unknown kind %s", "x").Filter(strings.ToUpper), "UNKNOWN KIND X", "Unbekannte Art: X"},
		"stored":          {Stored(`server "a" says: it is down: 5% of role used`), `server "a" says: it is down: 5% of role used`, `Server "a" meldet: Er ist gestört: Von role sind 5% belegt.`},
		"stored suffix":   {Stored("it is down (GET /)"), "it is down (GET /)", "Er ist gestört (GET /)"},
		"stored chain":    {Stored("unknown kind x: it is down"), "unknown kind x: it is down", "Unbekannte Art: x: Er ist gestört."},
		"finished text":   {New("unknown kind x"), "unknown kind x", "unknown kind x"},
		"no translation":  {Format("new %d", 1), "new 1", "new 1"},
		"bad translation": {Format("broken %s", "x"), "broken x", "broken x"},
	} {
		got, ok := german.Translate(tt.text)
		assert.Equal(t, tt.english, tt.text.String(), "%s: %q", name, tt.text)
		assert.Equal(t, tt.german, got, "%s: %q", name, tt.text)
		assert.Equal(t, tt.german != tt.english, ok, "%s: %q", name, tt.text)
	}
	err := Errorf("%w: %w", down, io.EOF)
	assert.ErrorIs(t, err, down, "Errorf does not wrap its errors")
	assert.ErrorIs(t, err, io.EOF, "Errorf does not wrap its errors")
}

// TestStoredLimitsWork checks that text from another server cannot keep this server busy.
func TestStoredLimitsWork(t *testing.T) {
	t.Parallel()
	for _, part := range []string{"a (", "why: ", "it is down: ", "unknown kind "} {
		done := make(chan struct{})
		go func() {
			defer close(done)
			german.Translate(Stored(strings.Repeat(part, maxStored/len(part))))
			german.Translate(Stored(strings.Repeat(part, 1<<18)))
		}()
		testwait.Receive(t, "the translation of "+part, done)
		assert.Nil(t, german.parseStored(strings.Repeat(part, maxStored), maxDepth).source, "%q is parsed beyond the limit of length", part)
		assert.Nil(t, german.parseStored(part+part, 0).source, "%q is parsed beyond the limit of depth", part)
	}
}
