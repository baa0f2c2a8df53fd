// Package backup stores snapshots of a cluster in a folder or an S3 bucket, verifies them, and removes old ones.
// The leader's schedule and the command line both use it (ADR 18). It is safe for concurrent use.
package backup

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
)

// store is a flat folder of files.
type store interface {
	// put stores all of r, or leaves the name as it was.
	put(ctx context.Context, name string, r io.Reader) error
	open(ctx context.Context, name string) (io.ReadCloser, error)
	// list returns the sizes of the files by name.
	list(ctx context.Context) (map[string]int64, error)
	remove(ctx context.Context, name string) error
	// locate returns the text from which Parse finds the file.
	locate(name string) string
}

// Location is a folder of backups or one file in it, on disk or in S3.
type Location struct {
	store store
	file  string // "" for a folder
}

// ProxyFunc chooses the forward proxy for a request to S3, like http.Transport.Proxy. Nil means none.
type ProxyFunc = func(*http.Request) (*url.URL, error)

// Parse reads a path, or s3://BUCKET/PATH with the optional parameters endpoint and region. A path on disk is a
// folder if it exists as one or ends in a slash. A path in S3 is a folder unless it ends in .snap. Parse makes no
// request, and its errors do not quote text, which may hold a misplaced secret.
func Parse(text string, proxy ProxyFunc) (Location, error) {
	if isURL(text) {
		return parseS3(text, proxy)
	}
	dir, file := filepath.Split(text)
	if info, err := os.Stat(text); err == nil && info.IsDir() {
		dir, file = text, ""
	}
	return Location{folder(filepath.Clean(dir)), file}, nil
}

// ParseFolder is Parse for a location that must be a folder. It does not look at the disk.
func ParseFolder(text string, proxy ProxyFunc) (Location, error) {
	switch path, _, _ := strings.Cut(text, "?"); {
	case text == "-" || strings.HasSuffix(path, extension):
		return Location{}, errors.New("is not a folder")
	case isURL(text):
		return parseS3(text, proxy)
	}
	return Location{store: folder(text)}, nil
}

// isURL also recognizes mistyped URLs, which must not become folders on disk.
func isURL(text string) bool {
	return strings.Contains(text, "://") || strings.HasPrefix(strings.ToLower(text), "s3:")
}

// IsFolder reports whether l names a folder, and not one file.
func (l Location) IsFolder() bool { return l.file == "" }

// String returns the location in the form that Parse reads.
func (l Location) String() string { return l.store.locate(l.file) }

// Open returns the content of the file at l, unverified. The caller must close it.
func (l Location) Open(ctx context.Context) (io.ReadCloser, error) {
	if l.IsFolder() {
		return nil, errors.New(l.String() + " is a folder")
	}
	return l.store.open(ctx, l.file)
}
