package audit

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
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

var urlMember = lazyregexp.New(`"url":"(?:[^"\\]|\\.)*"`)

func isAboutWebhook(line []byte) bool { return bytes.Contains(line, []byte(`"kind":"webhook"`)) }

// ForReader returns a stored row as a reader may see it. Earlier releases wrote a webhook's whole URL, and such a row then no
// longer matches its hash. All others stay as they are.
func ForReader(line []byte) []byte {
	if !isAboutWebhook(line) {
		return line
	}
	return urlMember.ReplaceAllFunc(line, func(member []byte) []byte {
		var address string
		_ = json.Unmarshal(member[len(`"url":`):], &address) // a damaged one stays empty
		if address != "" && HideURL(address) == address || IsHiddenURL(address) {
			return member
		}
		hidden, _ := json.Marshal(HideURL(address)) // cannot fail for a string
		return append([]byte(`"url":`), hidden...)
	})
}
