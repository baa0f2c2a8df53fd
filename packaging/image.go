package main

import (
	"archive/tar"
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// imageUser is the user and group of the image. The Helm chart uses the same number.
const imageUser = 65532

// tarEntry is a file, or a folder if its name ends in a slash.
type tarEntry struct {
	name  string
	mode  int64
	owner int
	data  []byte
}

// buildImage writes one archive in the OCI image layout, with an image for each Linux platform.
func (r *release) buildImage() error {
	var images []mutate.IndexAddendum
	for _, b := range r.binaries {
		if b.Goos != "linux" || b.Name != "keyraft" {
			continue
		}
		image, err := r.newImage(b)
		if err != nil {
			return err
		}
		descriptor := v1.Descriptor{Platform: &v1.Platform{OS: b.Goos, Architecture: b.Goarch}}
		images = append(images, mutate.IndexAddendum{Add: image, Descriptor: descriptor})
	}
	if len(images) == 0 {
		return nil
	}

	const dir = workDir + "/image"
	folder, err := layout.Write(dir, empty.Index)
	if err != nil {
		return err
	}
	tag := layout.WithAnnotations(map[string]string{"org.opencontainers.image.ref.name": r.version})
	if err := folder.AppendIndex(mutate.AppendManifests(empty.Index, images...), tag); err != nil {
		return err
	}

	entries := []tarEntry{{name: "blobs/", mode: 0o755}, {name: "blobs/sha256/", mode: 0o755}}
	err = forEachFile(dir, func(name string, data []byte) error {
		entries = append(entries, tarEntry{name: name, mode: 0o644, data: data})
		return nil
	})
	if err != nil {
		return err
	}
	archive, err := r.packTar(entries)
	if err != nil {
		return err
	}
	return r.writeFile(r.outPath("oci.tar"), archive)
}

// newImage builds an image without a base. Keyraft needs no time zones, because it uses only UTC.
func (r *release) newImage(b binary) (v1.Image, error) {
	program, err := os.ReadFile(b.Path)
	if err != nil {
		return nil, err
	}
	signer, err := r.readSigner(b.Goarch)
	if err != nil {
		return nil, err
	}

	files, err := r.packTar(append([]tarEntry{
		{name: "etc/", mode: 0o755},
		{name: "etc/group", mode: 0o644, data: []byte("root:x:0:\nkeyraft:x:65532:\n")},
		{name: "etc/passwd", mode: 0o644, data: []byte("root:x:0:0::/:/sbin/nologin\nkeyraft:x:65532:65532::/var/lib/keyraft:/sbin/nologin\n")},
		{name: "etc/ssl/", mode: 0o755},
		{name: "etc/ssl/certs/", mode: 0o755},
		{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, data: encodeRootCAs()},
		{name: "tmp/", mode: 0o1777},
		{name: "usr/", mode: 0o755},
		{name: "usr/bin/", mode: 0o755},
		{name: "usr/bin/keyraft", mode: 0o755, data: program},
		{name: "var/", mode: 0o755},
		{name: "var/lib/", mode: 0o755},
		{name: "var/lib/keyraft/", mode: 0o700, owner: imageUser},
	}, signer...))
	if err != nil {
		return nil, err
	}

	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(files)), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}

	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	base, err = mutate.ConfigFile(base, &v1.ConfigFile{
		OS: b.Goos, Architecture: b.Goarch, Created: v1.Time{Time: r.date}, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			Entrypoint: []string{"/usr/bin/keyraft"},
			Cmd:        []string{"server"},
			User:       "65532:65532", // a number lets Kubernetes verify runAsNonRoot
			Env:        []string{"PATH=/usr/bin"},
			// The default data folder is relative, so it is in the volume. A variable would override a settings file.
			WorkingDir:   "/var/lib/keyraft",
			Volumes:      map[string]struct{}{"/var/lib/keyraft": {}},
			ExposedPorts: map[string]struct{}{"9763/tcp": {}, "9764/tcp": {}, "9765/tcp": {}, "9765/udp": {}},
			Labels: map[string]string{
				"org.opencontainers.image.title":    "Keyraft",
				"org.opencontainers.image.source":   "https://github.com/keyraft/keyraft",
				"org.opencontainers.image.version":  r.version,
				"org.opencontainers.image.revision": r.commit,
			},
		},
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(base, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: r.date}, CreatedBy: "make release"}})
}

// readSigner returns keyraft-signer with the libraries that it loads: glibc and OpenSSL's libcrypto.
func (r *release) readSigner(arch string) ([]tarEntry, error) {
	at := slices.IndexFunc(r.binaries, func(b binary) bool { return b.Name == "keyraft-signer" && b.Goos == "linux" && b.Goarch == arch })
	if at < 0 {
		return nil, fmt.Errorf("keyraft-signer was not built for %s", arch)
	}

	machine, loader := "x86_64", "lib64/ld-linux-x86-64.so.2"
	if arch == "arm64" {
		machine, loader = "aarch64", "lib/ld-linux-aarch64.so.1"
	}
	glibc := filepath.Join(r.libraries, arch, machine+"-conda-linux-gnu", "sysroot")

	entries := []tarEntry{{name: "lib/", mode: 0o755}, {name: "lib64/", mode: 0o755}}
	for _, file := range []struct {
		name, from string
		mode       int64
	}{
		{"usr/bin/keyraft-signer", r.binaries[at].Path, 0o755},
		{loader, filepath.Join(glibc, loader), 0o755},
		{"lib64/libc.so.6", glibc + "/lib64/libc.so.6", 0o644},
		{"lib64/libdl.so.2", glibc + "/lib64/libdl.so.2", 0o644},
		{"lib64/libpthread.so.0", glibc + "/lib64/libpthread.so.0", 0o644},
		{"lib64/libcrypto.so.3", filepath.Join(r.libraries, arch, "lib", "libcrypto.so.3"), 0o644},
	} {
		data, err := os.ReadFile(file.from)
		if err != nil {
			return nil, fmt.Errorf("%w; run 'make release-tools'", err)
		}
		entries = append(entries, tarEntry{name: file.name, mode: file.mode, data: data})
	}
	return entries, nil
}

// encodeRootCAs returns Mozilla's root certificates as PEM. It leaves out the roots that Mozilla trusts only
// with a constraint, because PEM cannot express one.
func encodeRootCAs() []byte {
	var out []byte
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			out = append(out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return out
}

// packTar returns a tar archive in which every entry has the commit's time.
func (r *release) packTar(entries []tarEntry) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, e := range entries {
		header := &tar.Header{
			Typeflag: tar.TypeReg, Name: e.name, Mode: e.mode, Uid: e.owner, Gid: e.owner, Size: int64(len(e.data)), ModTime: r.date,
		}
		if strings.HasSuffix(e.name, "/") {
			header.Typeflag = tar.TypeDir
		}
		headerErr := w.WriteHeader(header)
		_, err := w.Write(e.data)
		if err := errors.Join(headerErr, err); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}
