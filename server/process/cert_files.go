package process

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/textfile"
)

// certCheckEvery is how often handshakes look for a new certificate. A file that is younger than this may still
// be being written, and waits for the next check.
const certCheckEvery = time.Second

// CertFiles reloads a certificate and its key when their files change, so that a renewal needs no restart.
// Open connections are not affected. It is safe for concurrent use, and no handshake waits for another.
type CertFiles struct {
	cert, key string
	log       *slog.Logger
	now       func() time.Time

	loaded  atomic.Pointer[tls.Certificate]
	checked atomic.Pointer[time.Time]
	refused atomic.Bool // the files hold something else than the certificate in use

	checking sync.Mutex
	sum      [sha256.Size]byte // of the loaded files
	problem  string            // the last one that was logged
}

// LoadCertFiles reads a certificate and its key from PEM files. log may be nil.
func LoadCertFiles(cert, key string, log *slog.Logger) (*CertFiles, error) {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	f := &CertFiles{cert: cert, key: key, log: log, now: time.Now}
	f.checked.Store(new(f.now()))
	return f, f.readFiles()
}

// Get returns the newest usable certificate. It never fails.
func (f *CertFiles) Get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	if now := f.now(); now.Sub(*f.checked.Load()) >= certCheckEvery && f.checking.TryLock() {
		defer f.checking.Unlock()
		f.checked.Store(&now)
		f.reload()
	}
	return f.loaded.Load(), nil
}

// IsRefused reports whether the files hold something unusable, so that the previous certificate stays in use.
func (f *CertFiles) IsRefused() bool { return f.refused.Load() }

// reload reads the files, and logs each new problem once. f.checking must be held.
func (f *CertFiles) reload() {
	if info, err := os.Stat(f.cert); err == nil && f.now().Sub(info.ModTime()).Abs() < certCheckEvery {
		return // a chain that ends after its first certificate looks complete
	}

	before := f.loaded.Load()
	problem := ""
	if err := f.readFiles(); err != nil {
		problem = err.Error()
	}

	switch pair := f.loaded.Load(); {
	case pair != before:
		f.log.Info("the TLS certificate was reloaded", "file", f.cert, "expires", pair.Leaf.NotAfter)
	case problem != "" && problem != f.problem:
		f.log.Warn("cannot reload the TLS certificate; the previous one stays in use", "file", f.cert, "error", problem)
	}
	f.problem = problem
	f.refused.Store(problem != "")
}

// readFiles loads the files if their content is new. It compares the content, because a copy may keep a file's
// time. After an error, the previous certificate stays in use.
func (f *CertFiles) readFiles() error {
	chain, errChain := textfile.ReadFile(f.cert)
	key, errKey := textfile.ReadFile(f.key)
	if err := errors.Join(errChain, errKey); err != nil {
		return err
	}

	sum := sha256.Sum256(slices.Concat(chain, key))
	if sum == f.sum {
		return nil
	}

	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return err
	}
	if pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0]); err != nil { // GODEBUG can leave Leaf empty
		return err
	}

	if old := f.loaded.Load(); old != nil {
		if endsInsideBlock(chain) {
			return errors.New("the file ends inside a PEM block")
		}
		if isValidAt(old.Leaf, f.now()) && !isValidAt(pair.Leaf, f.now()) {
			return errors.New("the new certificate has expired or is not valid yet")
		}
	}

	f.sum = sum
	f.loaded.Store(&pair)
	return nil
}

func isValidAt(cert *x509.Certificate, now time.Time) bool {
	return !now.Before(cert.NotBefore) && !now.After(cert.NotAfter)
}

// endsInsideBlock reports whether PEM text was cut off. crypto/tls ignores such a block, and would serve the
// certificate without the rest of its chain.
func endsInsideBlock(text []byte) bool {
	for {
		block, rest := pem.Decode(text)
		if block == nil {
			return bytes.HasPrefix(bytes.TrimSpace(text), []byte("-")) || bytes.Contains(text, []byte("-----BEGIN"))
		}
		text = rest
	}
}
