package verify

import (
	"math"
	"strconv"
	"strings"
)

const (
	// MaxDate is the latest accepted NumericDate, in the year 2242. A later exp counts as this one.
	MaxDate = 1 << 33
	// maxAudiences limits the number of values in aud (see RFC 8725 §3.9).
	maxAudiences = 64
)

// Claims holds the parsed claims of a JWT. Its strings share memory with the payload and keep it alive. There
// is no tenant claim; the issuer identifies the tenant.
type Claims struct {
	Type, Alg, KeyID string // of the header: typ, alg, kid

	Issuer   string   // iss
	Subject  string   // sub
	ClientID string   // client_id
	JTI      string   // jti
	Audience []string // aud, one or many
	Scope    string   // scope, space-separated; an array of names is joined

	IssuedAt  int64 // iat, seconds; 0 when missing
	NotBefore int64 // nbf, seconds; 0 when missing
	Expires   int64 // exp, seconds; 0 when missing: Check refuses it
	LoginAt   int64 // auth_time of another issuer's token, seconds, as ClaimMapping.Apply reads it; 0 when missing

	// ForUser and ForClient say whether another issuer's token is a user's or a client's own, as ClaimMapping.Apply reads it.
	// Some tokens show neither.
	ForUser, ForClient         bool
	hasUserMark, hasAccessMark bool

	// KeyManager is the name of the issuer's key manager, set by the caller. Empty means the built-in key
	// manager, "resident".
	KeyManager string

	// Bound is set if the token has a cnf claim, so it is not a bearer token. JKT (RFC 9449) and X5T (RFC
	// 8705) identify the key. If both are empty, the binding is unsupported and the token must be refused.
	Bound    bool
	JKT, X5T string

	// Own marks a token of this cluster; the next fields are private claims. Check sets it only if the caller
	// confirms the issuer and the token has ev. Otherwise any issuer could claim a head above all
	// revocations.
	Own         bool
	Epoch, Head uint64 // ev: epoch and head of the view on which it was decided
	Grant       string // gid: the grant (family)
	Root        string // root: the delegation tree
	RootClient  string // root_client: client of the tree's first token
	Application string // app
	// DerivedFrom is the derived_from claim: the token's origin, such as its session or the token that it was
	// exchanged from. It lists the revocation targets that no other claim names, each as "kind:target" (ADR 2).
	DerivedFrom []string

	Raw string // the payload, JSON, for claims that are not listed here
	// More is set if Raw contains claims that are not listed here.
	More bool

	hasEvent bool
}

// readClaims parses a JWT payload into c and reports whether it is well-formed. A null claim counts as missing,
// because some issuers write every claim that they know. A date must not be null: JavaScript writes NaN that way.
func (s *scanner) readClaims(c *Claims) bool {
	return s.readObject(func(name string) bool {
		if s.peek() == 'n' && !isDateClaim(name) {
			c.More = true
			return s.checkCase(name, claimNames) && s.skipOther(name)
		}

		switch name {
		case "iss":
			return s.readNonEmpty(&c.Issuer)
		case "sub": // league/oauth2-server leaves it empty in a client's own token
			return s.readPlain(&c.Subject)
		case "jti":
			return s.readNonEmpty(&c.JTI)
		case "client_id":
			return s.readNonEmpty(&c.ClientID)
		case "aud":
			return s.readAudience(c)
		case "scope":
			return s.readScope(c)
		case "exp":
			return s.readDateUpTo(&c.Expires, math.Inf(1)) // some servers write "never" as a huge number
		case "nbf":
			return s.readDate(&c.NotBefore)
		case "iat":
			return s.readDate(&c.IssuedAt)
		case "cnf":
			return s.readConfirmation(c)
		case "ev":
			return s.readEvent(c)
		case "gid":
			return s.readPrivateClaim(&c.Grant)
		case "root":
			return s.readPrivateClaim(&c.Root)
		case "root_client":
			return s.readPrivateClaim(&c.RootClient)
		case "derived_from":
			return s.readDerivedFrom(c)
		case "app":
			return s.readPrivateClaim(&c.Application)
		default:
			c.More = true
			return s.checkCase(name, claimNames) && s.skipOther(name)
		}
	})
}

func isDateClaim(name string) bool { return name == "exp" || name == "nbf" || name == "iat" }

// readDate reads a NumericDate (RFC 7519 §2), which may have a fraction or an exponent. It rounds down to
// whole seconds, so a token never outlives its exp. It returns false outside 1970 to 2242.
func (s *scanner) readDate(to *int64) bool { return s.readDateUpTo(to, MaxDate) }

// readDateUpTo is readDate that takes a later date up to limit, and reads it as MaxDate.
func (s *scanner) readDateUpTo(to *int64, limit float64) bool {
	if c := s.peek(); c != '-' && (c < '0' || c > '9') {
		return s.fail("a date is not a number")
	}
	text, ok := s.readNumber()
	if !ok {
		return false
	}

	if n, err := strconv.ParseUint(text, 10, 64); err == nil && n <= MaxDate {
		*to = int64(n)
		return true
	}
	seconds, err := strconv.ParseFloat(text, 64)
	if err != nil || text[0] == '-' || seconds > limit {
		return s.fail("a date is not between the years 1970 and 2242")
	}
	*to = int64(min(seconds, MaxDate))
	return true
}

// readAudience reads aud, a string or an array of strings, into c. It returns false if aud is invalid.
// An empty array, which Ory Hydra writes, names no audience.
func (s *scanner) readAudience(c *Claims) bool {
	if s.peek() == '"' {
		c.Audience = make([]string, 1)
		return s.readNonEmpty(&c.Audience[0])
	}
	return s.readArray(func(n int) bool {
		if n > maxAudiences {
			return s.fail("aud has too many members")
		}
		var value string
		ok := s.readNonEmpty(&value)
		c.Audience = append(c.Audience, value)
		return ok
	})
}

// readScope reads scope as a string (RFC 8693 §4.2) or as an array of names. It rejects names that contain a
// space.
func (s *scanner) readScope(c *Claims) bool {
	if s.peek() == '"' {
		return s.readPlain(&c.Scope)
	}
	var names []string
	ok := s.readArray(func(int) bool {
		var value string
		ok := s.readNonEmpty(&value)
		if ok && strings.Contains(value, " ") {
			return s.fail("a scope name holds a space")
		}
		names = append(names, value)
		return ok
	})
	c.Scope = strings.Join(names, " ")
	return ok
}

// readConfirmation reads the cnf claim (RFC 7800) into c and reports success. It marks the token as bound to
// a key even if the confirmation method is unknown.
func (s *scanner) readConfirmation(c *Claims) bool {
	c.Bound = true
	return s.readObject(func(name string) bool {
		switch set := s.peek() != 'n'; {
		case name == "jkt" && set:
			return s.readNonEmpty(&c.JKT)
		case name == "x5t#S256" && set:
			return s.readNonEmpty(&c.X5T)
		default:
			return s.checkCase(name, []string{"jkt", "x5t#S256"}) && s.skipValue()
		}
	})
}

// readDerivedFrom reads the derived_from claim, which lists where a token comes from, into c. It
// keeps up to MaxDerivedFrom strings. It skips other value types, because other issuers may use the same
// claim name. It returns false if it cannot parse the JSON value.
func (s *scanner) readDerivedFrom(c *Claims) bool {
	if s.peek() != '[' {
		return s.skipValue()
	}
	list, _, _ := strings.Cut(s.text[s.at:], "]")
	if commas := strings.Count(list, ","); commas > 0 { // one allocation, whatever the length of the chain
		c.DerivedFrom = make([]string, 0, min(commas+1, MaxDerivedFrom))
	}
	return s.readArray(func(int) bool {
		var source string
		ok := s.readPrivateClaim(&source)
		if source != "" && len(c.DerivedFrom) < MaxDerivedFrom {
			c.DerivedFrom = append(c.DerivedFrom, source)
		}
		return ok
	})
}

// readEvent reads Keyraft's "ev" claim into c.Epoch (the cluster's restore count) and c.Head (its latest
// event number at issuance). It ignores a value that is not "<epoch>.<head>". It returns false if it cannot
// parse the JSON value.
func (s *scanner) readEvent(c *Claims) bool {
	var text string
	if !s.readPrivateClaim(&text) {
		return false
	}
	epoch, head, found := strings.Cut(text, ".")
	e, okE := parseDecimal(epoch)
	h, okH := parseDecimal(head)
	if found && okE && okH {
		c.Epoch = e
		c.Head = h
		c.hasEvent = true
	}
	return true
}

// parseDecimal parses an unsigned number without leading zeros.
func parseDecimal(s string) (uint64, bool) {
	n, err := strconv.ParseUint(s, 10, 64)
	return n, err == nil && (s[0] != '0' || s == "0") // ParseUint accepts no sign
}
