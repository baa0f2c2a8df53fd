package pages

import (
	"fmt"
	"html/template"
	"strings"

	"github.com/boombuler/barcode/qr"

	"github.com/keyraft/keyraft/identity"
)

// quietZone is the width of a QR code's empty border, in modules (ISO/IEC 18004 §5.3.8).
const quietZone = 4

// qrCode renders text as a black-on-white QR code in inline SVG, so that the text never appears in an image
// URL. label describes the image for screen readers.
func qrCode(text, label string) (template.HTML, error) {
	code, err := qr.Encode(text, qr.M, qr.Auto)
	if err != nil {
		return "", fmt.Errorf("draw a QR code: %w", err)
	}
	size := code.Bounds().Dx()
	var path strings.Builder
	for y := range size {
		for x := range size {
			if r, _, _, _ := code.At(x, y).RGBA(); r == 0 {
				fmt.Fprintf(&path, "M%d %dh1v1h-1z", x+quietZone, y+quietZone)
			}
		}
	}
	side := size + 2*quietZone
	return template.HTML(fmt.Sprintf(`<svg class="qr" role="img" aria-label="%s" xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" shape-rendering="crispEdges"><rect width="%d" height="%d" fill="#fff"/><path fill="#000" d="%s"/></svg>`,
		template.HTMLEscapeString(label), side, side, side, side, path.String())), nil
}

// appLinkOf returns the otpauth:// link of a new authenticator. A phone cannot scan its own screen, so the
// user opens this link there.
func appLinkOf(e *identity.Enrolment) template.URL {
	return template.URL(e.URI()) //nolint:gosec // the server builds the URI, with a fixed scheme
}
