package audit

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// longestPlainSegment is the length up to which a segment of a path counts as a word, and not as a credential.
const longestPlainSegment = 15

var hiddenPart = lazyregexp.New(`[/?]hidden-[0-9a-f]{8}(/|\?|$)`)

// HideURL returns a webhook's URL without its query and the long segments of its path, where receivers such as Slack keep their
// credential. A fingerprint takes their place, so that a change still shows.
func HideURL(address string) string {
	sum := sha256.Sum256([]byte(address))
	hidden := fmt.Sprintf("hidden-%x", sum[:4])

	path, _, hasQuery := strings.Cut(address, "?")
	parts := strings.Split(path, "/")
	for i := 3; i < len(parts); i++ { // after the scheme and the host
		if len(parts[i]) > longestPlainSegment {
			parts[i] = hidden
		}
	}
	if path = strings.Join(parts, "/"); hasQuery {
		return path + "?" + hidden
	}
	return path
}

// IsHiddenURL reports whether HideURL has replaced a part of this URL.
func IsHiddenURL(address string) bool { return hiddenPart.MatchString(address) }
