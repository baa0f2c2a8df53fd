package config

import (
	"path/filepath"
	"slices"

	"github.com/keyraft/keyraft/internal/crypto/signers"
)

// checkSigners checks the form of the settings for external signers. It opens no file, because a node starts
// even if a signer is down.
func (c Keys) checkSigners(k *checker) {
	specs, err := signers.ParseSpecs(c.Signers)
	if err != nil {
		k.addError("keys.signers", "has an error in "+err.Error(), "see docs/operate/signers.md for examples")
		return
	}
	name := c.DefaultSigner
	if name != "" && name != signers.BuiltIn && !slices.ContainsFunc(specs, func(s signers.Spec) bool { return s.Name == name }) {
		k.addError("keys.default_signer", "names no signer of this node", "use a name from keys.signers", "keys.signers")
	}
	if c.SignerProgram != "" && !filepath.IsAbs(c.SignerProgram) {
		k.addError("keys.signer_program", "is not an absolute path", "write the whole path of keyraft-signer")
	}
}
