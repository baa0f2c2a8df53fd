package apply

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/textfile"
)

// expandShortForms returns v with {file: PATH} replaced by the file's text wherever the schema takes a text. It gives limits such
// as 10/s, dates and keywords the form that the server takes.
func (c checker) expandShortForms(declared *schema, v any, path string) any {
	s := c.resolve(declared)
	if s.isSecret() {
		return v
	}

	switch v := v.(type) {
	case string:
		if per := s.Properties["per"]; per != nil && s.Properties["limit"] != nil {
			return c.parseLimit(v, per, path)
		}
		if _, isSeconds := parseSeconds(v); strings.HasSuffix(path, "_at") && !isSeconds && likeDate.MatchString(v) {
			return c.parseDate(v, s, path)
		}
		chosen, _ := c.choose(s, v)
		return matchKeyword(v, append(collectTexts(c.resolve(chosen).Enum, nil), usualKeywords(path)...))
	case []any:
		chosen, _ := c.choose(s, v)
		for i, item := range v {
			v[i] = c.expandShortForms(c.resolve(chosen).Items, item, indexPath(path, i))
		}
	case object:
		if file, isReference := v["file"].(string); isReference && len(v) == 1 && (c.takesOnlyText(s) || strings.HasSuffix(path, "jwks")) {
			return c.readValueFile(file, s, path)
		}
		for name, value := range v {
			member, isKnown := s.Properties[name]
			if !isKnown {
				member = s.Additional.values
			}
			v[name] = c.expandShortForms(member, value, joinPath(path, name))
		}
	}
	return v
}

var (
	methodPath    = lazyregexp.New(`\boperations\[\d+\]\.method$`)
	grantTypePath = lazyregexp.New(`\bgrant_types\[\d+\]$`)
)

// usualKeywords returns the keywords of a member that takes other values too, so that its schema cannot list them.
func usualKeywords(path string) []string {
	switch {
	case methodPath.MatchString(path):
		return []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"}
	case grantTypePath.MatchString(path):
		return []string{"authorization_code", "client_credentials", "refresh_token", "password", "implicit"}
	}
	return nil
}

// takesOnlyText reports whether a member can be a text, and cannot be an object that happens to have the member file.
func (c checker) takesOnlyText(s *schema) bool {
	asText, _ := c.choose(s, "")
	asObject, _ := c.choose(s, object{})
	return s.storesText || asText != nil && asObject == nil
}

func (c checker) parseLimit(text string, per *schema, path string) any {
	limit, err := plans.ParseLimit(text)
	if err != nil || !slices.Contains(per.Enum, any(string(limit.Per))) {
		c.addProblem(path, "write a number and a period, as in 100/%s; the periods are %s", per.Enum[0], strings.Join(collectTexts(per.Enum, nil), ", "))
		return nil
	}
	return object{"limit": formatInteger(limit.Limit), "per": string(limit.Per)}
}

// likeDate matches a text with several numbers, as a date has in any spelling.
var likeDate = lazyregexp.New(`\d\D+\d`)

// parseDate returns Unix seconds, or the text for a member that takes no number. A date stands for its start in UTC.
func (c checker) parseDate(text string, s *schema, path string) any {
	at, err := time.Parse(time.RFC3339, strings.Replace(text, " ", "T", 1))
	if err != nil {
		at, err = time.Parse(time.DateOnly, text)
	}
	if err != nil {
		c.addProblem(path, "write a date as 2030-01-31, or a time with its zone as 2030-01-31T12:00:00Z")
		return nil
	}

	if takesNumber, _ := c.choose(s, formatInteger(0)); takesNumber == nil {
		return at.Format(time.RFC3339)
	}
	return formatInteger(at.Unix())
}

// readValueFile returns the text of a file, or its JSON value for a key set. It returns nil after reporting a problem.
func (c checker) readValueFile(name string, s *schema, path string) (value any) {
	text, err := c.readTextFile(name)
	if err != nil {
		c.addProblem(path, "the file %s cannot be used: %v", formatPath(name), err)
		return nil
	}

	if s.Type == "object" {
		if decodeJSON([]byte(text), &value) != nil {
			c.addProblem(path, "the file %s is not JSON", formatPath(name))
		}
		return value
	}
	if line := strings.TrimRight(text, "\n"); !strings.Contains(line, "\n") {
		return line
	}
	return text
}

func (d *document) readTextFile(name string) (string, error) {
	path := filepath.FromSlash(name)
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(d.file), path)
	}
	data, err := readSmallFile(path)
	if err != nil {
		return "", err
	}
	if data, err = textfile.Decode(data); err != nil {
		return "", err
	}

	// A plan shows the text, so the author of a pull request could otherwise print the pipeline's secrets.
	if !apiimport.IsInside(d.root, path) && !hasOnlyCertificates(data) {
		return "", errors.New("it is hidden or outside the folder, and such a file may hold only certificates; move it into the folder")
	}
	if len(bytes.TrimSpace(data)) == 0 {
		return "", errors.New("it is empty; remove the member for the default")
	}
	return strings.ReplaceAll(string(data), "\r\n", "\n"), nil
}

func resolvePath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", fmt.Errorf("find the folder: %w", err)
	}
	return filepath.EvalSymlinks(path)
}

func hasOnlyCertificates(text []byte) bool {
	var blocks []byte
	for block, rest := pem.Decode(text); block != nil && block.Type == "CERTIFICATE"; block, rest = pem.Decode(rest) {
		blocks = append(blocks, pem.EncodeToMemory(block)...)
	}
	return len(blocks) > 0 && bytes.Equal(bytes.Join(bytes.Fields(blocks), nil), bytes.Join(bytes.Fields(text), nil))
}
