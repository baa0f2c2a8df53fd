package modelusage

import (
	"bytes"
	"strconv"
	"unicode/utf8"
)

// The figures behind an estimate.
const (
	bytesPerToken = 4
	tokensPerFile = 1000
	// maxFileBytes is how much of an image or another file in base64 counts.
	maxFileBytes = bytesPerToken * tokensPerFile
)

// fileMembers has the members in which the formats carry files or encrypted reasoning. Any other string is text, whatever it looks like.
var fileMembers = map[string]bool{
	"url": true, "image_url": true, "file_data": true, "data": true, "result": true, "signature": true, "encrypted_content": true,
}

// estimateInput returns the tokens of a body. Its JSON stands in for what a server adds to the prompt.
func estimateInput(body []byte) int64 {
	var size int64
	var previous []byte
	for {
		syntax, rest, found := bytes.Cut(body, []byte(`"`))
		size += int64(len(syntax))
		if !found {
			return toTokens(size)
		}

		mayBeFile := fileMembers[string(previous)] && string(bytes.TrimSpace(syntax)) == ":"
		counted, end := measureString(rest, mayBeFile)
		size += counted + int64(len(`""`))
		previous = rest[:end]
		body = rest[min(end+1, len(rest)):]
	}
}

// measureString returns how many decoded bytes of a JSON string count, and where it ends. text begins after the opening quote.
func measureString(text []byte, mayBeFile bool) (size int64, end int) {
	run := 0 // of base64
	for end < len(text) && text[end] != '"' {
		c, width, decoded := rune(text[end]), 1, 1
		if c == '\\' {
			c, width = readEscape(text[end:])
			decoded = max(utf8.RuneLen(c), 1)
		}
		end += width

		run++
		if !mayBeFile || !isBase64(c) {
			run = 0
		}
		if run <= maxFileBytes {
			size += int64(decoded)
		}
	}
	return size, end
}

// readEscape returns the character of the escape at the start of text, or a space for one such as \n, and the bytes that it takes.
func readEscape(text []byte) (c rune, width int) {
	if bytes.HasPrefix(text, []byte(`\/`)) {
		return '/', 2
	}
	if len(text) < 6 || text[1] != 'u' {
		return ' ', min(len(text), 2)
	}

	code, _ := strconv.ParseUint(string(text[2:6]), 16, 16) // the server refuses what is no number
	return rune(code), 6
}

func isBase64(c rune) bool {
	switch {
	case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		return true
	}
	return bytes.ContainsRune([]byte("+/-_="), c)
}

func toTokens(size int64) int64 { return (size + bytesPerToken - 1) / bytesPerToken }
