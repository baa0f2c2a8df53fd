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

// readerMark ends each URL that ForReader has hidden, so that Verify can tell such a row from one that was tampered with.
const readerMark = `#hidden-from-reader"`

// ForReader returns a stored row as a reader may see it. Format 1 wrote a webhook's whole URL, and such a row then no
// longer matches its hash. All others stay as they are.
func ForReader(line []byte) []byte {
	if line = ForAdministrator(line); !isAboutWebhook(line) {
		return line
	}

	end := readerMark
	if !isIntact(line) { // she is to learn that it was tampered with
		end = `"`
	}
	return urlMember.ReplaceAllFunc(line, func(member []byte) []byte {
		var address string
		_ = json.Unmarshal(member[len(`"url":`):], &address) // a damaged one stays empty
		if address != "" && HideURL(address) == address || IsHiddenURL(address) {
			return member
		}
		hidden, _ := json.Marshal(HideURL(address)) // cannot fail for a string
		return fmt.Appendf(nil, `"url":%s%s`, hidden[:len(hidden)-1], end)
	})
}

// ForAdministrator returns a stored row as it is, unless somebody has changed it on disk and made it look hidden.
func ForAdministrator(line []byte) []byte {
	if !bytes.Contains(line, []byte(readerMark)) || isIntact(line) {
		return line
	}
	return bytes.ReplaceAll(line, []byte(readerMark), []byte(`#forged-mark"`))
}
