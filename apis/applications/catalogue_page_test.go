package applications_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/apis/applications"
)

func TestASummaryIsMadeOnce(t *testing.T) {
	description := strings.Repeat("Lists **all** [orders](https://a.example). ", 100)
	assert.LessOrEqual(t, testing.AllocsPerRun(100, func() { applications.Summarize(description) }), 2.0)
}

func TestASummaryIsPlainText(t *testing.T) {
	t.Parallel()
	for description, want := range map[string]string{
		"# Orders\n\n![logo](a.png)\n\nLists **all** _open_\r\n[orders](https://a.example/b_(c)).\n\nMore.": "Lists all open orders.",
		"Orders\n======\n<p>Send `order_id` &amp; 2 * 3 < 7</p>":                                            "Send order_id & 2 * 3 < 7",
		"Returns a List<Tweet>, or a `Map<K, V>`.":                                                          "Returns a List<Tweet>, or a Map<K, V>.",
		"```\ncode\n```":         "",
		strings.Repeat("ä", 300): strings.Repeat("ä", 199) + "…",
	} {
		assert.Equal(t, want, applications.Summarize(description))
	}
}
