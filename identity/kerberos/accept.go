package kerberos

import (
	"crypto/sha256"
	"encoding/asn1"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/adtype"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// Only this file uses the Kerberos library, and only for encodings and ciphers. All validation happens here, with
// the caller's clock. The library's replay cache and PAC decoder are not used.

// open decrypts and validates an AP-REQ (RFC 4120 §3.2.3).
func (s *Service) open(message []byte, now time.Time) (t *Ticket, err error) {
	defer func() {
		if r := recover(); r != nil { // the library lacks some bounds checks
			t, err = nil, newRefusal("the AP-REQ is malformed")
		}
	}()

	var req messages.APReq
	if req.Unmarshal(message) != nil || len(req.Ticket.SName.NameString) == 0 {
		return nil, newRefusal("the AP-REQ is malformed")
	}
	ticket := &req.Ticket
	service := strings.Join(ticket.SName.NameString, "/")
	switch {
	case ticket.Realm != s.Realm:
		return nil, newRefusal("the ticket is from the realm %.100q, not %s", ticket.Realm, s.Realm)
	case !s.hasName(service):
		return nil, newRefusal("the ticket is for the service %.200q, which this realm's settings don't name", service)
	}

	key, err := s.key(service, ticket.EncPart.KVNO, ticket.EncPart.EType)
	if err != nil {
		return nil, err
	}
	if ticket.Decrypt(types.EncryptionKey{KeyType: key.Type, KeyValue: key.Value}) != nil {
		return nil, newRefusal("the ticket can't be opened with the keytab's key %s: the service's password has changed; export the keytab anew", key)
	}
	part := &ticket.DecryptedEncPart
	if keySize(part.Key.KeyType) != len(part.Key.KeyValue) || req.DecryptAuthenticator(part.Key) != nil {
		return nil, newRefusal("the authenticator can't be opened with the ticket's key")
	}

	if err := s.validateTicket(part, &req.Authenticator, now); err != nil {
		return nil, err
	}
	path, err := s.checkTrustPath(part.CRealm, string(part.Transited.Contents))
	if err != nil {
		return nil, err
	}
	name, err := principalName(part.CName.NameString)
	if err != nil {
		return nil, err
	}

	createdAt := req.Authenticator.CTime.Add(time.Duration(req.Authenticator.Cusec) * time.Microsecond)
	id := sha256.Sum256(req.EncryptedAuthenticator.Cipher)
	t = &Ticket{
		Name: name, Realm: part.CRealm, Path: path, Service: service, ID: base64.RawURLEncoding.EncodeToString(id[:]),
		Made: createdAt, AuthTime: part.AuthTime, Until: createdAt.Add(MaxSkew),
	}
	if t.PAC, err = s.verifyPAC(part, key); err != nil {
		t.NoPAC = err.Error()
	}
	if err := s.checkDomain(t); err != nil {
		return nil, err
	}

	if types.IsFlagSet(&req.APOptions, flags.APOptionMutualRequired) {
		if t.Reply, err = newReply(&req.Authenticator, part.Key); err != nil {
			return nil, fmt.Errorf("answer an AP-REQ: %w", err)
		}
	}
	return t, nil
}

// newReply returns the AP-REP for an authenticator (RFC 4120 §3.2.4, §5.5.2). key is the ticket's session key.
func newReply(auth *types.Authenticator, key types.EncryptionKey) ([]byte, error) {
	part := struct {
		Time     time.Time `asn1:"generalized,explicit,tag:0"`
		Micros   int       `asn1:"explicit,tag:1"`
		Sequence int       `asn1:"explicit,tag:3"` // no message follows, but Windows and Java expect a number
	}{auth.CTime.UTC(), auth.Cusec, 1}
	plain, err := asn1.MarshalWithParams(part, fmt.Sprint("application,explicit,tag:", asnAppTag.EncAPRepPart))
	if err != nil {
		return nil, err
	}
	sealed, err := crypto.GetEncryptedData(plain, key, keyusage.AP_REP_ENCPART, 0)
	if err != nil {
		return nil, err
	}
	reply := messages.APRep{PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REP, EncPart: sealed}
	return asn1.MarshalWithParams(reply, fmt.Sprint("application,explicit,tag:", asnAppTag.APREP))
}

// checkDomain checks that the PAC of a client from a trusted realm has that realm's configured domain SID. This stops a
// realm from impersonating another domain's users. A client of a domain may not go without a PAC, although it can ask its
// KDC for that (MS-KILE §3.3.5.3).
func (s *Service) checkDomain(t *Ticket) error {
	domain := ""
	if t.PAC != nil {
		domain = t.PAC.Domain
	}
	wanted := s.Trusted[t.Realm]
	fits := domain == wanted
	if t.Realm == s.Realm {
		wanted = s.Domain
		fits = (domain == "") == (wanted == "") || wanted == "" && !s.NeedsDomain
	}
	if !fits {
		return newRefusal("the ticket's client is in the domain %q, but domain_sid of the realm %.100q is %q; compare them (%s)", domain, t.Realm, wanted, t.NoPAC)
	}
	return nil
}

func (s *Service) allowedSkew() time.Duration {
	if s.Skew <= 0 {
		return DefaultSkew
	}
	return s.Skew
}

// key returns the keytab key for a service, key version and encryption type.
func (s *Service) key(service string, version int, kind int32) (*Key, error) {
	if keySize(kind) == 0 {
		return nil, newRefusal("the ticket is encrypted with %s, which is not accepted; give the service's account AES keys (in Active Directory: msDS-SupportedEncryptionTypes 24)", typeName(kind))
	}
	var have []string
	for i := range s.Keys {
		k := &s.Keys[i]
		if k.Realm != s.Realm || !strings.EqualFold(k.Principal, service) {
			continue
		}
		if k.Type == kind && int(k.Version) == version {
			return k, nil
		}
		have = append(have, fmt.Sprintf("%d %s", k.Version, typeName(k.Type)))
	}
	if len(have) == 0 {
		return nil, newRefusal("the keytab holds no key of %s", service)
	}
	return nil, newRefusal("the ticket needs version %d %s of the service's key, and the keytab has %s; export it anew", version, typeName(kind), strings.Join(have, ", "))
}

// validateTicket checks the times and client names of a ticket and its authenticator.
func (s *Service) validateTicket(part *messages.EncTicketPart, auth *types.Authenticator, now time.Time) error {
	begins := part.StartTime
	if begins.IsZero() {
		begins = part.AuthTime
	}
	createdAt := auth.CTime.Add(time.Duration(auth.Cusec) * time.Microsecond)
	switch offset := now.Sub(createdAt); {
	case now.Sub(part.EndTime) > s.allowedSkew():
		return newRefusal("the ticket has expired")
	case offset.Abs() > s.allowedSkew():
		return newRefusal("the client's clock is %s apart from this node's; synchronize both with one time server", offset.Round(time.Second).Abs())
	case types.IsFlagSet(&part.Flags, flags.Invalid), begins.Sub(now) > s.allowedSkew():
		return newRefusal("the ticket is not valid yet")
	case !auth.CName.Equal(part.CName) || auth.CRealm != part.CRealm:
		return newRefusal("the authenticator belongs to another client than the ticket")
	}
	return nil
}

// verifyPAC verifies and decodes the PAC of an accepted ticket.
func (s *Service) verifyPAC(part *messages.EncTicketPart, key *Key) (*PAC, error) {
	data, err := findPAC(part.AuthorizationData)
	if err != nil {
		return nil, err
	}
	p, err := readPAC(data, func(kind int32, sum, signed []byte) bool {
		e, err := crypto.GetChksumEtype(kind)
		// The checksum type must match the key type, so a weaker type cannot be used.
		return err == nil && e.GetETypeID() == key.Type && e.VerifyChecksum(key.Value, signed, sum, pacUsage)
	})
	if err != nil {
		return nil, err
	}
	if !strings.EqualFold(p.client, part.CName.NameString[0]) || !p.authTime.Equal(part.AuthTime) {
		return nil, newRefusal("its PAC belongs to another client or another login")
	}
	if part.CRealm == s.Realm {
		p.filterGroups(s.Domain)
	} else {
		p.filterGroups(p.Domain)
	}
	return p, nil
}

// pacUsage is the key usage number for PAC checksums (MS-PAC §2.8).
const pacUsage = 17

// findPAC extracts the PAC from a ticket's authorization data (MS-KILE §3.3.5.6.4).
func findPAC(list types.AuthorizationData) ([]byte, error) {
	for _, outer := range list {
		var inner types.AuthorizationData
		if outer.ADType != adtype.ADIfRelevant || inner.Unmarshal(outer.ADData) != nil {
			continue
		}
		for _, entry := range inner {
			if entry.ADType == adtype.ADWin2KPAC {
				return entry.ADData, nil
			}
		}
	}
	return nil, newRefusal("the ticket has no PAC")
}
