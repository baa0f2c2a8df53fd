package pages

import (
	"encoding/json"
	"time"
)

// A note is something that a page leaves in a cookie for a later one, such as the secret that a reload must show again. It is
// encrypted, expires, and opens only in its browser, and not after a logout.
type note[T any] struct {
	cookie   string
	lifetime time.Duration
}

type sealedNote[T any] struct {
	Until   int64 `json:"u"` // Unix seconds
	Content T     `json:"c"`
}

// maxNote limits a note's cookie, in bytes. Each request carries it, and proxies limit headers.
const maxNote = 2048

func (n note[T]) label(x *pageRequest, subject string) string {
	return "page note\x00" + n.cookie + "\x00" + x.tenant + "\x00" + browserOf(x.readCookie(flowCookie)) + "\x00" + subject
}

// write replaces the browser's note of this kind. Only a read with the same subject finds it. One that is too large is left out.
func (n note[T]) write(x *pageRequest, subject string, content T) error {
	plain, err := json.Marshal(sealedNote[T]{x.p.Now().Add(n.lifetime).Unix(), content})
	if err != nil {
		return err
	}
	x.browserID()
	value, err := x.p.Sealer.Seal(x.view, n.label(x, subject), plain)
	if err == nil && len(value) <= maxNote {
		x.setCookieFor(n.cookie, value, int64(n.lifetime.Seconds()))
	}
	return err
}

// read returns the content of the browser's note about a subject, or the zero value.
func (n note[T]) read(x *pageRequest, subject string) (content T, err error) {
	plain, err := x.p.Sealer.Open(x.view, n.label(x, subject), x.readCookie(n.cookie))
	var found sealedNote[T]
	if plain == nil || json.Unmarshal(plain, &found) != nil || found.Until <= x.p.Now().Unix() {
		return content, err
	}
	return found.Content, nil
}

func (n note[T]) forget(x *pageRequest) { x.setCookie(n.cookie, "") }
