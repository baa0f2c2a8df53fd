package process

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// newPEMPair returns a certificate that is valid for a day, and its key.
func newPEMPair(t *testing.T, serial int64, from time.Time) (cert, key []byte) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(serial), NotBefore: from, NotAfter: from.Add(24 * time.Hour)}
	cert, err = x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	key, err = x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
}

// TestCertFilesKeepTheLastGoodPair replaces the files step by step. The files always have the same time.
func TestCertFilesKeepTheLastGoodPair(t *testing.T) {
	t.Parallel()
	now := time.Now()
	hourAgo := now.Add(-time.Hour)
	certFile, keyFile := filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	write := func(path string, text []byte) {
		require.NoError(t, os.WriteFile(path, text, 0o600))
		require.NoError(t, os.Chtimes(path, hourAgo, hourAgo))
	}
	cert1, key1 := newPEMPair(t, 1, hourAgo)
	cert2, key2 := newPEMPair(t, 2, hourAgo)
	early, earlyKey := newPEMPair(t, 3, now.Add(time.Hour))
	write(certFile, cert1)
	write(keyFile, key1)
	var log bytes.Buffer
	f, err := LoadCertFiles(certFile, keyFile, slog.New(slog.NewTextHandler(&log, nil)))
	require.NoError(t, err)
	now = time.Now()
	f.now = func() time.Time { return now }
	expect := func(step string, serial int64, refused bool) {
		t.Helper()
		now = now.Add(certCheckEvery)
		got, err := f.Get(nil)
		require.NoError(t, err)
		assert.Equal(t, serial, got.Leaf.SerialNumber.Int64(), step)
		assert.Equal(t, refused, f.refused.Load(), step)
	}
	for _, step := range []struct {
		name      string
		cert, key []byte
		serial    int64
		refused   bool
	}{
		{"an empty file", nil, key1, 1, true},
		{"half a certificate", cert2[:len(cert2)/2], key2, 1, true},
		{"half a key", cert2, key2[:len(key2)/2], 1, true},
		{"half a chain", slices.Concat(cert2, cert1[:len(cert1)/2]), key2, 1, true},
		{"the first bytes of a chain", slices.Concat(cert2, cert1[:3]), key2, 1, true},
		{"the old key", cert2, key1, 1, true},
		{"still the old key", cert2, key1, 1, true},
		{"the new key", cert2, key2, 2, false},
		{"not valid yet", early, earlyKey, 2, true},
	} {
		write(certFile, step.cert)
		write(keyFile, step.key)
		expect(step.name, step.serial, step.refused)
	}
	if n := strings.Count(log.String(), "does not match"); n != 1 {
		t.Errorf("the wrong key was logged %d times:\n%s", n, &log)
	}
	now = now.Add(time.Hour)
	expect("valid now", 3, false)

	write(certFile, cert1)
	write(keyFile, key1)
	require.NoError(t, os.Chtimes(certFile, now, now.Add(certCheckEvery)))
	expect("written a moment ago", 3, false)
	expect("written a second ago", 1, false)
	require.NoError(t, os.Remove(certFile))
	expect("no file", 1, true)
}
