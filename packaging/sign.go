package main

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// writeSBOMs writes an SPDX document for each platform. It lists the Go modules in the binaries, and the npm
// packages of the portal that keyraft embeds.
func (r *release) writeSBOMs() error {
	const inputs = workDir + "/sbom"
	platforms := map[string]bool{}
	for _, b := range r.binaries {
		platform := b.Goos + "_" + b.Goarch
		platforms[platform] = true
		if err := r.copyFile(b.Path, filepath.Join(inputs, platform, b.Name)); err != nil {
			return err
		}
	}
	for platform := range platforms {
		dir := filepath.Join(inputs, platform)
		if err := r.copyFile("web/portal/package-lock.json", filepath.Join(dir, "portal/package-lock.json")); err != nil {
			return err
		}
		text, err := r.run("syft", "scan", "dir:"+dir, "--base-path", dir,
			"--source-name", "keyraft", "--source-version", r.version, "--output", "spdx-json")
		if err != nil {
			return err
		}
		if err := r.writeSBOM(platform, text); err != nil {
			return err
		}
	}
	return nil
}

// writeSBOM stores syft's document. It replaces the current time and the random name, which differ in each run.
func (r *release) writeSBOM(platform, text string) error {
	var document map[string]any
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		return err
	}
	creation, ok := document["creationInfo"].(map[string]any)
	if !ok {
		return errors.New("syft's output is no SPDX document")
	}
	creation["created"] = r.date.Format(time.RFC3339)
	document["documentNamespace"] = "https://github.com/keyraft/keyraft/spdx/" + r.version + "/" + r.commit + "/" + platform
	data, err := json.MarshalIndent(document, "", " ")
	if err != nil {
		return err
	}
	return r.writeFile(r.outPath(platform+".spdx.json"), append(data, '\n'))
}

// checkKey fails if the signing key is not set, or names a file that is missing.
func (r *release) checkKey() error {
	if r.key == "" {
		return errors.New("RELEASE_KEY is not set; name cosign's private key, or create one with: cosign generate-key-pair")
	}
	if strings.Contains(r.key, ":") { // such as awskms:// or pkcs11:
		return nil
	}
	if _, err := os.Stat(r.key); err != nil {
		return fmt.Errorf("RELEASE_KEY: %w", err)
	}
	return nil
}

const publicKeyFile = "cosign.pub"

// writePublicKey writes the key that verifies the signature.
func (r *release) writePublicKey() error {
	key, err := r.run("cosign", "public-key", "--key", r.key)
	if err != nil {
		return fmt.Errorf("%w\nIf the key has a password, put it into COSIGN_PASSWORD", err)
	}
	return r.writeFile(filepath.Join(outDir, publicKeyFile), []byte(key))
}

// signChecksums lists the SHA-256 of every file in the format of sha256sum, and signs the list. It calls no
// transparency log, so it works offline.
func (r *release) signChecksums() error {
	var sums []byte
	err := forEachFile(outDir, func(name string, data []byte) error {
		if name != publicKeyFile { // somebody who reproduces the release has another key
			sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(data), name)
		}
		return nil
	})
	if err != nil {
		return err
	}
	const list = outDir + "/checksums.txt"
	if err := r.writeFile(list, sums); err != nil {
		return err
	}
	_, err = r.run("cosign", "sign-blob", "--yes", "--key", r.key, "--use-signing-config=false", "--tlog-upload=false",
		"--bundle", list+".sigstore.json", list)
	return errors.Join(err, os.Chmod(list+".sigstore.json", 0o644))
}
