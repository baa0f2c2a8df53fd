package apply

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/textfile"
)

const (
	maxSecretBytes  = 1 << 20
	secretEndMember = "client_secret_expires_at"
)

// secretRef is a file's reference to a secret.
type secretRef struct {
	path      []string // of the member
	env, file string   // exactly one is set
	isBase64  bool     // the server gets the base64 of the file
	version   string
	value     *string // set by read; the pointer keeps the secret out of formatted output
}

func (r *secretRef) member() string { return strings.Join(r.path, ".") }

// source says in plain words where the secret comes from.
func (r *secretRef) source() string {
	if r.env != "" {
		return "the environment variable " + formatPath(r.env)
	}
	return "the file " + formatPath(r.file)
}

// mark identifies the reference in an ownership record. It does not depend on the secret, because everybody
// who reads the record could test guesses against a hash of the secret.
func (r *secretRef) mark() string {
	text, _ := json.Marshal([]any{r.path, r.env, r.file, r.version}) // cannot fail for texts
	sum := sha256.Sum256(text)
	return "secret:" + base64.RawURLEncoding.EncodeToString(sum[:16])
}

// isSecretPlaceholder reports whether v is what the server shows instead of a key manager's secret.
func isSecretPlaceholder(v any) bool {
	members, _ := v.(object)
	return len(members) == 1 && members["set"] == true
}

var privatePEM = lazyregexp.New(`-----BEGIN [A-Z ]*PRIVATE KEY-----`)

// isPrivateKey reports whether v is a private or symmetric JWK (RFC 7518 §6), or a text with a private key as PEM.
func isPrivateKey(v any) bool {
	text, _ := v.(string)
	key, _ := v.(object)
	return privatePEM.MatchString(text) || key["kty"] != nil && (key["d"] != nil || key["k"] != nil)
}

// urlPassword matches the user name and password of a URL (RFC 3986 §3.2.1).
var urlPassword = lazyregexp.New(`(://[^\s/?#"<>:]*:)[^\s/?#"<>]+@`)

// urlPasswordProblem is the problem of a file with such a URL.
const urlPasswordProblem = "a URL in a file must not contain a password; remove it, and replace it if others can read this file"

// HideURLPasswords replaces the password of each URL in text with "(hidden)".
func HideURLPasswords(text string) string { return urlPassword.ReplaceAllString(text, "${1}(hidden)@") }

// readSecretRef checks the value of a secret member, and adds it to the document's secrets. It returns nil after
// reporting a problem.
func (c checker) readSecretRef(v any, names []string, path string) any {
	members, ok := v.(object)
	if v == nil {
		c.addProblem(path, "a stored secret cannot be cleared; leave the member out to keep it")
		return nil
	}

	r := &secretRef{path: names}
	for name, value := range members {
		var isValid bool
		switch name {
		case "env":
			r.env, isValid = value.(string)
		case "file":
			r.file, isValid = value.(string)
		case "base64":
			r.isBase64, isValid = value.(bool)
		case "version":
			r.version = fmt.Sprint(value)
			isValid = typeOf(value) == "string" || typeOf(value) == "integer"
		}
		ok = ok && isValid
	}

	oneSource := (r.env == "") != (r.file == "")
	switch {
	case !ok || !oneSource || r.isBase64 && r.file == "":
		c.addProblem(path, "a secret must not be in a file of the folder; write {env: NAME} or {file: PATH}, optionally with version, and with base64: true for a binary file")
	case strings.HasPrefix(strings.ToUpper(r.env), "KEYRAFT_"): // a changed file could send the admin token to any server
		c.addProblem(path, "variables that start with KEYRAFT_ hold this program's own settings; use another name")
	default:
		c.secrets = append(c.secrets, r)
		return r
	}
	return nil
}

// read loads the secret. A relative path starts at the folder dir. The error does not contain the secret.
func (r *secretRef) read(dir string, lookupEnv func(string) (string, bool)) error {
	var text string
	if r.env != "" {
		text, _ = lookupEnv(r.env)
	} else {
		path := r.file
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		data, err := readSmallFile(path)
		if err != nil {
			return fmt.Errorf("%s cannot be read: %w", r.source(), err)
		}
		if !r.isBase64 {
			if data, err = textfile.Decode(data); err != nil {
				return fmt.Errorf("%s cannot be read: %w, or add base64: true for a binary file", r.source(), err)
			}
		}
		if text = string(data); r.isBase64 {
			text = base64.StdEncoding.EncodeToString(data)
		}
	}
	// The server takes an empty secret to mean "keep the old one" or "generate one".
	if text = strings.TrimRight(text, "\r\n"); text == "" {
		return errors.New(r.source() + " is missing or empty")
	}
	r.value = &text
	return nil
}

func readSmallFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	defer func() { _ = f.Close() }() // only read

	data, err := io.ReadAll(io.LimitReader(f, maxSecretBytes+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxSecretBytes {
		return nil, errors.New("it is larger than 1 MiB")
	}
	return data, nil
}

// hideSecrets removes the secrets from a text of the server, which may quote a value that it refuses.
func hideSecrets(text string, secrets []*secretRef) string {
	for _, r := range secrets {
		if r.value == nil {
			continue
		}
		quoted, _ := json.Marshal(*r.value) // cannot fail for a string
		text = strings.NewReplacer(*r.value, "(hidden)", string(quoted[1:len(quoted)-1]), "(hidden)").Replace(text)
	}
	return text
}
