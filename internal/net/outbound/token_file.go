package outbound

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/keyraft/keyraft/internal/textfile"
)

// MaxBearerToken is the size limit of a bearer token, in bytes.
const MaxBearerToken = 8 << 10

// TokenFile is the operator's permission for one tenant to send the token in a file to one URL.
type TokenFile struct {
	Tenant, Path, URL string
	CAFile            string // "" for the system's CAs
}

// ParseTokenFiles parses the setting issuer_token_files, whose items are "TENANT FILE URL [CA_FILE]".
func ParseTokenFiles(list []string) (files []TokenFile, err error) {
	for _, item := range list {
		parts := strings.Fields(item)
		if len(parts) == 3 {
			parts = append(parts, "")
		}
		if len(parts) != 4 || !filepath.IsAbs(parts[1]) || !strings.HasPrefix(parts[2], "https://") {
			return nil, errors.New("has an item that is not a tenant, an absolute path and an https URL")
		}
		files = append(files, TokenFile{parts[0], parts[1], parts[2], parts[3]})
	}
	return files, nil
}

// Read returns the present token and CAs. The error quotes neither file.
func (f TokenFile) Read() (Access, error) {
	file, err := os.Open(f.Path)
	if err != nil {
		return Access{}, fmt.Errorf("this node cannot read the token file; ask its operator: %v", err)
	}
	defer func() { _ = file.Close() }() // only read
	text, err := textfile.Read(file, 2*MaxBearerToken)
	access := Access{BearerToken: strings.TrimSpace(string(text))}
	if err != nil || !IsBearerToken(access.BearerToken) {
		return Access{}, errors.New("the token file does not hold a token on one line; ask the node's operator")
	}
	if f.CAFile != "" {
		access.RootCAs = x509.NewCertPool()
		if text, err := textfile.ReadFile(f.CAFile); err != nil || !access.RootCAs.AppendCertsFromPEM(text) {
			return Access{}, errors.New("this node finds no certificate in the CA file of issuer_token_files; ask its operator")
		}
	}
	return access, nil
}

// IsBearerToken reports whether text can follow "Bearer" in an Authorization header.
func IsBearerToken(text string) bool {
	return text != "" && len(text) <= MaxBearerToken && !strings.ContainsFunc(text, func(c rune) bool { return c <= ' ' || c >= 0x7f })
}
