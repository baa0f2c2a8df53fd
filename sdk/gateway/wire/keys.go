package wire

import "strconv"

// Keys is the key document, the response of GET /gateway/v1/jwks. It contains the cluster ID and the public
// keys of all issuers visible to the gateway.
type Keys struct {
	Cluster     string
	Tenant      string // the credential's tenant; empty if it covers several or all
	Covers      string // the credential's tenants, separated by spaces, or AllTenants; older nodes send none
	Epoch, Head uint64
	Issuers     []Issuer
}

// AllTenants is the value of Keys.Covers for a credential that is not limited.
const AllTenants = "*"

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
}

const maxFormer = 256 // other names of one issuer

// AppendJSON appends the issuers' public keys and the cluster ID as JSON. Each JWKS must be valid JSON.
func (k *Keys) AppendJSON(dst []byte) []byte {
	dst = append(dst, `{"epoch":`...)
	dst = strconv.AppendUint(dst, k.Epoch, 10)
	dst = append(dst, `,"head":`...)
	dst = strconv.AppendUint(dst, k.Head, 10)
	dst = appendField(dst, "cluster", k.Cluster)
	if k.Tenant != "" {
		dst = appendField(dst, "tenant", k.Tenant)
	}
	if k.Covers != "" {
		dst = appendField(dst, "covers", k.Covers)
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
		dst = append(dst, `,"jwks":`...)
		dst = append(dst, s.JWKS...)
		dst = append(dst, '}')
	}
	return append(dst, `]}`...)
}

// ParseKeys parses the response of GET /gateway/v1/jwks, which lists the issuers and their public keys. It
// rejects missing required fields and duplicate issuers, but does not validate the JWK Sets.
func ParseKeys(data []byte) (*Keys, error) {
	r, err := newReader(data, MaxKeysBytes)
	if err != nil {
		return nil, err
	}
	k := &Keys{}
	known := make(map[string]struct{})
	err = r.readObject([]string{"cluster", "epoch", "head", "issuers"}, func(name string) error {
		switch name {
		case "epoch":
			return r.readUint(&k.Epoch)
		case "head":
			return r.readUint(&k.Head)
		case "cluster":
			return r.readString(&k.Cluster, MaxName)
		case "tenant":
			return r.readString(&k.Tenant, MaxName)
		case "covers":
			return r.readString(&k.Covers, MaxKeysBytes)
		case "issuers":
			return r.readArray(MaxIssuers, func() error {
				s, err := r.readIssuer()
				if err != nil {
					return err
				}
				if _, twice := known[s.Issuer]; twice {
					return invalidError("an issuer comes twice")
				}
				known[s.Issuer] = struct{}{}
				k.Issuers = append(k.Issuers, s)
				return nil
			})
		}
		return r.skipValue()
	})
	if err == nil {
		err = r.expectEOF()
	}
	if err == nil && k.Cluster == "" {
		err = invalidError("cluster is empty")
	}
	if err != nil {
		return nil, err
	}
	return k, nil
}

// ParseIssuer parses the issuer and public keys in a key change event. It returns nil for JSON null.
func ParseIssuer(data []byte) (*Issuer, error) {
	if string(data) == "null" {
		return nil, nil
	}
	r, err := newReader(data, MaxKeysBytes)
	if err != nil {
		return nil, err
	}
	s, err := r.readIssuer()
	if err == nil {
		err = r.expectEOF()
	}
	if err != nil {
		return nil, err
	}
	return &s, nil
}

func (r *reader) readIssuer() (s Issuer, err error) {
	err = r.readObject([]string{"tenant", "issuer", "jwks"}, func(name string) error {
		switch name {
		case "tenant":
			return r.readString(&s.Tenant, MaxName)
		case "key_manager":
			return r.readString(&s.KeyManager, MaxName)
		case "issuer":
			return r.readString(&s.Issuer, MaxText)
		case "default_audience":
			return r.readString(&s.DefaultAudience, MaxData)
		case "former_issuers":
			return r.readArray(maxFormer, func() error {
				var name string
				err := r.readString(&name, MaxText)
				s.FormerIssuers = append(s.FormerIssuers, name)
				return err
			})
		case "jwks":
			return r.readRaw(&s.JWKS, MaxData)
		}
		return r.skipValue()
	})
	if err == nil && (s.Tenant == "" || s.Issuer == "") {
		err = invalidError("tenant or issuer is empty")
	}
	return s, err
}
