// Package anybase64 decodes base64 in each of the forms that clients send in a form parameter.
//
// One value then has several texts. Use it only where the decoded bytes, never the text, identify a value.
package anybase64

import (
	"encoding/base64"
	"strings"
)

var toStandard = strings.NewReplacer("-", "+", "_", "/", "\r", "", "\n", "", "\t", "")

// Decode decodes either alphabet of RFC 4648, with or without padding and line ends. A space counts as a plus sign
// that the sender has not escaped, unless the text then makes no sense. Decode is safe for concurrent use.
func Decode(text string) ([]byte, error) {
	text = toStandard.Replace(text)
	data, err := decodeStandard(strings.ReplaceAll(text, " ", "+"))
	if err != nil {
		return decodeStandard(strings.Trim(text, " "))
	}
	return data, nil
}

func decodeStandard(text string) ([]byte, error) {
	if strings.HasSuffix(text, "=") {
		return base64.StdEncoding.DecodeString(text)
	}
	return base64.RawStdEncoding.DecodeString(text)
}
