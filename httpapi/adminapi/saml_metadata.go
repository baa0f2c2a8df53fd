package adminapi

import "github.com/keyraft/keyraft/identity/saml"

// Limits of SAML metadata, in bytes.
const (
	maxMetadataBody   = 3 * saml.MaxMetadata // of a request, with the escapes of JSON
	maxStoredMetadata = 100 << 10            // in a record, which every node holds in memory
)

// metadataToStore returns the valid metadata of an entity as it is, or only the parts that count if it is too large for a record.
func (r *request) metadataToStore(text, entity string) ([]byte, error) {
	if len(text) <= maxStoredMetadata {
		return []byte(text), nil
	}
	short, err := saml.ShortenMetadata(text, entity)
	if err != nil {
		return nil, invalidField("metadata", "%s", err)
	}
	if len(short) > maxStoredMetadata {
		return nil, invalidField("metadata", "its certificates and endpoints have %d bytes, of at most %d; remove the unused ones",
			len(short), maxStoredMetadata)
	}
	r.warnings = append(r.warnings, "metadata: it is large, so only this provider's certificates, endpoints and name formats are kept")
	return short, nil
}
