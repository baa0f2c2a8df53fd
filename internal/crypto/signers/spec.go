package signers

import (
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/crypto/signers/wire"
	"github.com/keyraft/keyraft/internal/lazyregexp"
)

const (
	deviceSessions = 8 // the default
	maxSessions    = 128
	allTenants     = "*"
)

var validName = lazyregexp.New(`^[a-z0-9][a-z0-9-]{0,31}$`)

// Spec is one entry of the setting keys.signers.
type Spec struct {
	Name    string
	Tenants []string // who may choose the signer; "*" means all
	Setup   wire.Setup
}

// ParseSpecs parses entries of the form NAME=pkcs11:… (RFC 7512). An error never quotes a value,
// because an operator may have written a PIN there.
func ParseSpecs(entries []string) ([]Spec, error) {
	var specs []Spec
	for i, entry := range entries {
		spec, err := parseSpec(entry)
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", i+1, err)
		}
		if slices.ContainsFunc(specs, func(s Spec) bool { return s.Name == spec.Name }) {
			return nil, fmt.Errorf("entry %d: an earlier entry has the same name", i+1)
		}
		specs = append(specs, spec)
	}
	return specs, nil
}

func parseSpec(entry string) (Spec, error) {
	name, uri, _ := strings.Cut(entry, "=")
	if !validName.MatchString(name) || name == BuiltIn || name == wire.OpenSSL {
		return Spec{}, errors.New("the name must have 1 to 32 lowercase letters, digits or hyphens, and must not be builtin or openssl")
	}

	uri, query, _ := strings.Cut(uri, "?")
	kind, path, _ := strings.Cut(uri, ":")
	if kind != wire.PKCS11 {
		return Spec{}, errors.New("it must begin with NAME=pkcs11:; OpenSSL needs no entry, because the node uses it whenever it is installed")
	}

	s := Spec{Name: name, Setup: wire.Setup{Version: wire.Version, Kind: kind, Sessions: deviceSessions}}
	for attribute := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == ';' }) {
		if err := s.setAttribute(attribute, "token"); err != nil {
			return Spec{}, err
		}
	}
	for attribute := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		if err := s.setAttribute(attribute, "module-path", "pin-source", "sessions", "tenant"); err != nil {
			return Spec{}, err
		}
	}

	if len(s.Tenants) == 0 {
		s.Tenants = []string{"default"}
	}
	if t := s.Setup; slices.Contains([]string{t.Token, t.Module, t.PINFile}, "") {
		return Spec{}, errors.New("pkcs11 needs token, module-path and pin-source")
	}
	return s, nil
}

// setAttribute stores one NAME=VALUE, whose name must be among `allowed`.
func (s *Spec) setAttribute(attribute string, allowed ...string) error {
	name, encoded, _ := strings.Cut(attribute, "=")
	if name == "pin-value" {
		return errors.New("pin-value is not allowed, because settings are not secret; put the PIN in a file and name the file in pin-source")
	}
	if !slices.Contains(allowed, name) {
		return errors.New("an attribute is not known; write token before the ?, and module-path, pin-source, sessions and tenant after it")
	}
	value, err := url.PathUnescape(encoded)
	if err != nil || value == "" {
		return fmt.Errorf("%s is empty or has a wrong percent-encoding", name)
	}

	switch name {
	case "token":
		s.Setup.Token = value
	case "tenant":
		s.Tenants = append(s.Tenants, value)
	case "sessions":
		if s.Setup.Sessions, err = strconv.Atoi(value); err != nil || s.Setup.Sessions < 2 || s.Setup.Sessions > maxSessions {
			return fmt.Errorf("sessions must be a number from 2 to %d", maxSessions)
		}
	case "module-path":
		s.Setup.Module = value
		return checkAbsolute(name, value)
	case "pin-source":
		s.Setup.PINFile = strings.TrimPrefix(value, "file:")
		return checkAbsolute(name, s.Setup.PINFile)
	}
	return nil
}

func checkAbsolute(name, path string) error {
	if !filepath.IsAbs(path) {
		return fmt.Errorf("%s must be an absolute path", name)
	}
	return nil
}
