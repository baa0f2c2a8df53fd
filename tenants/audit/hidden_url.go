package audit

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

var (
	hiddenPart = lazyregexp.New(`[/?]hidden-[0-9a-f]{8}(/|\?|$)`)
	// showsOnlyHost matches a URL that has nothing to hide.
	showsOnlyHost = lazyregexp.New(`^[^/?]*//[^/?]*([/?]+hidden-[0-9a-f]{8})*/?$`)
	upToHost      = lazyregexp.New(`^[^/?]*//[^/?]*`)
)

// HideURL returns a webhook's URL without its path and query, where receivers such as Slack keep their credential. A fingerprint takes
// their place, so that a change still shows. It has only 12 bits, so that it cannot confirm a guess of a short secret.
func HideURL(address string) string {
	if address == "" || showsOnlyHost.MatchString(address) {
		return address
	}
	whole := sha256.Sum256([]byte(address))
	sum := sha256.Sum256([]byte{whole[0], whole[1] >> 4})
	return fmt.Sprintf("%s/hidden-%x", upToHost.FindString(address), sum[:4])
}

// IsHiddenURL reports whether HideURL has replaced a part of this URL.
func IsHiddenURL(address string) bool { return hiddenPart.MatchString(address) }

var urlMember = lazyregexp.New(`"url":"(?:[^"\\]|\\.)*"`)

func isAboutWebhook(line []byte) bool { return bytes.Contains(line, []byte(`"kind":"webhook"`)) }

// readerMark ends each URL that ForReader has hidden, so that Verify can tell such a row from one that was tampered with.
const readerMark = `#hidden-from-reader"`

// ForReader returns a stored row as a reader may see it. Formats 1 and 2 wrote a webhook's path, or parts of it, and such a row then
// no longer matches its hash. All others stay as they are.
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
		if address != "" && HideURL(address) == address {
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
