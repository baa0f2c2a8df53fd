package wire

import (
	"encoding/json/jsontext"
	"strconv"
	"strings"
)

// Keys is the key document, the response of GET /gateway/v1/jwks. It contains the cluster ID and the public
// keys of all issuers visible to the gateway.
type Keys struct {
	Cluster     string
	Covers      string // the credential's tenants, separated by spaces, or AllTenants
	Epoch, Head uint64
	Issuers     []Issuer
	// Reader is set only in a gateway's cache file, to the ReaderVersion of the gateway that has written it.
	Reader uint64
}

// ReaderVersion rises whenever an API, a key manager or a subscriber gains a member. A gateway saves only the members that it knows,
// so a cache file of another version may lack some.
const ReaderVersion = 2

// AllTenants is the value of Keys.Covers for a credential that is not limited.
const AllTenants = "*"

// OnlyTenant returns the credential's tenant, or "" if it covers several or all.
func (k *Keys) OnlyTenant() string {
	if k.Covers == AllTenants || strings.Contains(k.Covers, " ") {
		return ""
	}
	return k.Covers
}

// Issuer holds a token issuer and its public keys as a JWK Set (RFC 7517 §5). KeyManager is empty for the
// built-in key manager. FormerIssuers lists earlier issuer URLs, which use the same keys.
type Issuer struct {
	Tenant        string
	KeyManager    string
	Issuer        string
	FormerIssuers []string
	JWKS          []byte
	// DefaultAudience is the tenant's audience for tokens whose client names none; empty: the issuer.
	DefaultAudience string
	// OutageBound is the age in seconds up to which a gateway may use its data for this tenant; 0: only its own limit.
	OutageBound uint64
	// WSO2 is the tenant's wso2_compatibility.
	WSO2 bool
	// FormerKeys is the JWK Set of the server that had the issuer before, or nil. Its keys count until the Unix time
	// FormerKeysUntil, but only a node can tell whom their tokens stand for.
	FormerKeys      []byte
	FormerKeysUntil uint64
}

const maxFormer = 256 // other names of one issuer

// AppendJSON appends the issuers' public keys and the cluster ID as JSON. Each JWKS must be valid JSON.
func (k *Keys) AppendJSON(dst []byte) []byte {
	dst = append(dst, `{"epoch":`...)
	dst = strconv.AppendUint(dst, k.Epoch, 10)
	dst = append(dst, `,"head":`...)
	dst = strconv.AppendUint(dst, k.Head, 10)
	dst = appendField(dst, "cluster", k.Cluster)
	dst = appendField(dst, "covers", k.Covers)
	if k.Reader != 0 {
		dst = strconv.AppendUint(append(dst, `,"reader":`...), k.Reader, 10)
	}

	dst = append(dst, `,"issuers":[`...)
	for i, s := range k.Issuers {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, `{"tenant":`...)
		dst = appendString(dst, s.Tenant)
		if s.KeyManager != "" {
			dst = appendField(dst, "key_manager", s.KeyManager)
		}
		dst = appendField(dst, "issuer", s.Issuer)

		for j, name := range s.FormerIssuers {
			dst = append(dst, [...]string{`,"former_issuers":[`, `,`}[min(j, 1)]...)
			dst = appendString(dst, name)
		}
		if len(s.FormerIssuers) > 0 {
			dst = append(dst, ']')
		}

		if s.DefaultAudience != "" {
			dst = appendField(dst, "default_audience", s.DefaultAudience)
		}
		if s.OutageBound != 0 {
			dst = strconv.AppendUint(append(dst, `,"outage_bound":`...), s.OutageBound, 10)
		}
		if s.WSO2 {
			dst = append(dst, `,"wso2_compatibility":true`...)
		}
		if len(s.FormerKeys) > 0 {
			dst = append(append(dst, `,"former_keys":`...), s.FormerKeys...)
			dst = strconv.AppendUint(append(dst, `,"former_keys_until":`...), s.FormerKeysUntil, 10)
		}

		dst = append(dst, `,"jwks":`...)
		dst = append(dst, s.JWKS...)
		dst = append(dst, '}')
	}
	return append(dst, `]}`...)
}

// ParseKeys parses the response of GET /gateway/v1/jwks, which lists the issuers and their public keys. It
// rejects missing required fields and duplicate issuers, but does not validate the JWK Sets.
func ParseKeys(data []byte) (*Keys, error) {
	k := &Keys{}
	document := object(fields{
		"epoch":   scalar(&k.Epoch),
		"head":    scalar(&k.Head),
		"cluster": text(&k.Cluster, MaxName),
		"covers":  text(&k.Covers, MaxKeysBytes),
		"reader":  scalar(&k.Reader),
		"issuers": list(&k.Issuers, MaxIssuers, issuerDecoder),
	}, "cluster", "epoch", "head", "issuers")
	if err := decode(data, MaxKeysBytes, document); err != nil {
		return nil, err
	}
	if k.Cluster == "" {
		return nil, invalidError("cluster is empty")
	}
	seen := make(map[string]bool)
	for _, s := range k.Issuers {
		if seen[s.Issuer] {
			return nil, invalidError("an issuer comes twice")
		}
		seen[s.Issuer] = true
	}
	return k, nil
}

// ParseIssuer parses the issuer and public keys in a key change event. It returns nil for JSON null.
func ParseIssuer(data []byte) (*Issuer, error) {
	if string(data) == "null" {
		return nil, nil
	}
	s := &Issuer{}
	if err := decode(data, MaxKeysBytes, issuerDecoder(s)); err != nil {
		return nil, err
	}
	return s, nil
}

func issuerDecoder(s *Issuer) decoder {
	decodeFields := object(fields{
		"tenant":             text(&s.Tenant, MaxName),
		"key_manager":        text(&s.KeyManager, MaxName),
		"issuer":             text(&s.Issuer, MaxText),
		"default_audience":   text(&s.DefaultAudience, MaxData),
		"outage_bound":       scalar(&s.OutageBound),
		"former_issuers":     list(&s.FormerIssuers, maxFormer, func(url *string) decoder { return text(url, MaxText) }),
		"former_keys":        raw(&s.FormerKeys, MaxData),
		"former_keys_until":  scalar(&s.FormerKeysUntil),
		"jwks":               raw(&s.JWKS, MaxData),
		"wso2_compatibility": scalar(&s.WSO2),
	}, "tenant", "issuer", "jwks")
	return func(dec *jsontext.Decoder) error {
		if err := decodeFields(dec); err != nil {
			return err
		}
		if s.Tenant == "" || s.Issuer == "" {
			return invalidError("tenant or issuer is empty")
		}
		return nil
	}
}
