package server

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/textfile"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/storage"
)

// adminLabel is the purpose label used to encrypt and decrypt a new cluster's first admin token.
const adminLabel = "first-admin-token"

// saveAdminToken stores a generated admin token, sealed, until it has been printed. Otherwise an interrupted
// first start would leave a cluster without a known admin token.
func saveAdminToken(dir string, keys *seal.Keyring, token string) error {
	sealed, err := keys.Seal(adminLabel, []byte(token))
	if err != nil {
		return err
	}
	return storage.WriteFile(filepath.Join(dir, adminFile), sealed)
}

// loadAdminToken reads and decrypts the admin token saved in dir. It returns "" if there is none.
func loadAdminToken(dir string, keys *seal.Keyring) (string, error) {
	sealed, err := os.ReadFile(filepath.Join(dir, adminFile))
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	token, err := keys.Open(adminLabel, sealed)
	if err != nil {
		return "", fmt.Errorf("open the admin token that was not shown yet: %w; check the sealing key, or move the folder %s away and create the cluster again", err, dir)
	}
	return string(token), nil
}

// firstAdminToken returns the admin token for a new cluster. It reads the token from admin_token_file if that
// file exists and is not empty. Otherwise it generates a token, and saves it if admin_token_file is set.
// `kept` is the token from an interrupted start, or ""; it is reused if there is no file.
func firstAdminToken(cfg *config.Config, kept string, log *slog.Logger) (token string, err error) {
	if cfg.AdminTokenFile == "" {
		if kept != "" {
			return kept, nil
		}
		return seal.NewSecret().Reveal(), nil
	}

	raw, err := textfile.ReadFile(cfg.AdminTokenFile)
	if errors.Is(err, os.ErrNotExist) {
		token = kept
		if token == "" {
			token = seal.NewSecret().Reveal()
		}
		if err := storage.WriteFile(cfg.AdminTokenFile, []byte(token+"\n")); err != nil {
			return "", config.NewError("admin_token_file", "can't be written: "+err.Error(), "name a file in a folder that this user may write")
		}
		return token, nil
	}
	if err != nil {
		return "", config.NewError("admin_token_file", "can't be read: "+err.Error(), "make it readable, or remove it to generate a token")
	}

	token = strings.TrimSpace(string(raw))
	if token == "" { // an empty file was created to receive the token
		token = seal.NewSecret().Reveal()
		if err := os.WriteFile(cfg.AdminTokenFile, []byte(token+"\n"), 0o600); err != nil {
			return "", config.NewError("admin_token_file", "can't be written: "+err.Error(), "make it writable, or put a token into it")
		}
		return token, nil
	}

	if len(token) < 8 || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", config.NewError("admin_token_file", "holds no usable token", "write one line of at least 8 visible ASCII characters (43 random ones are recommended), or remove the file to generate a token")
	}
	if info, err := os.Stat(cfg.AdminTokenFile); err == nil && info.Mode().Perm()&0o077 != 0 {
		log.Warn("others on this machine can read or change the admin token: chmod 600 the file", "file", cfg.AdminTokenFile)
	}
	if len(token) < 22 {
		log.Warn("the admin token is short enough to be guessed: use one of 22 characters or more outside of tests")
	}
	return token, nil
}
