package identity

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/signup"
)

// The reasons why an address cannot be used to sign up.
var (
	ErrSignUpOff     = errors.New("the tenant lets nobody sign up")
	ErrSignUpAddress = errors.New("the address is unusable")
	ErrSignUpDomain  = errors.New("the address is not in one of sign_up_domains")
)

const (
	signUpLabel    = "sign-up link\x00"
	signUpLifetime = 86_400 // seconds
	maxSignUpLink  = 4096   // bytes
)

// SignUp is the sealed content of a link with which the owner of an address creates her account. Nothing is stored before that, so
// a stranger who enters the address can neither reserve it nor choose the password.
type SignUp struct {
	Address string `json:"a"`
	Page    string `json:"p,omitempty"` // of the portal, to which she was going
	Issued  int64  `json:"t"`           // Unix milliseconds

	Language string `json:"-"` // in which she has opened the link; her mails will be in it
}

// CheckSignUp returns nil if the tenant lets the owner of an address sign up, and otherwise one of the ErrSignUp values.
func CheckSignUp(v *state.View, tenant, address string) error {
	t := v.Tenant(tenant)
	domains := t.GetSettings().GetSignUpDomains()
	_, domain, isAddress := strings.Cut(FoldAddress(address), "@")
	_, notName := FoldName(address)
	switch {
	case t.GetSettings().GetSignUp() == "":
		return ErrSignUpOff
	case !isAddress, notName != nil, strings.Contains(address, "/"): // it becomes her name, where a slash follows a provider's
		return ErrSignUpAddress
	case len(domains) > 0 && !slices.Contains(domains, domain):
		return ErrSignUpDomain
	}
	return nil
}

// HasAccount reports whether any account has this address, as its name or as its e-mail address. It fails only if the store cannot
// be read.
func HasAccount(v *state.View, tenant, address string) (bool, error) {
	if IsUserName(v, tenant, address) {
		return true, nil
	}
	return v.IsAddressInUse(tenant, address)
}

// NewSignUpLink creates the token of a link for a mail to address. It writes nothing.
func (s *Resets) NewSignUpLink(v *state.View, tenant, address, page string) (ResetToken, error) {
	link := SignUp{Address: FoldAddress(address), Page: page, Issued: s.Users.clusterNow(v).UnixMilli()}
	plain, err := json.Marshal(link)
	if err != nil {
		return ResetToken{}, err
	}
	sealed, err := s.Seal(v, signUpLabel+tenant, plain)
	return ResetToken{Token: sealed, Until: link.Issued/1000 + signUpLifetime}, err
}

// OpenSignUpLink verifies the token of a link. Every rejection is invalid_grant.
func (s *Resets) OpenSignUpLink(v *state.View, tenant, token string) (*SignUp, error) {
	if len(token) > maxSignUpLink {
		return nil, errReset.Because("the link is malformed")
	}
	plain, err := s.Open(v, signUpLabel+tenant, token)
	if err != nil {
		return nil, err
	}
	link := &SignUp{}
	if json.Unmarshal(plain, link) != nil {
		return nil, errReset.Because("this tenant did not issue the link")
	}
	if link.Issued/1000+signUpLifetime <= s.nowSeconds(v) {
		return nil, errReset.Because("the link has expired")
	}
	if err := CheckSignUp(v, tenant, link.Address); err != nil {
		return nil, errReset.Becausef("%s", err)
	}
	isUsed, err := HasAccount(v, tenant, link.Address)
	if isUsed {
		return nil, errReset.Because("the address has an account")
	}
	return link, err
}

// SignUp creates the account for a link that OpenSignUpLink has returned. Its user name is the address. Errors: invalid_grant if
// the link has been used meanwhile, a *validation.FieldError for the name or the password, or seal.ErrBusy.
func (s *Resets) SignUp(ctx context.Context, v *state.View, tenant string, link *SignUp, name, password string) (*state.User, error) {
	p := &Profile{Username: link.Address, Email: link.Address, EmailVerified: true, Name: name, Password: password, SignedUp: new(true)}
	p.Locale = link.Language
	if t := v.Tenant(tenant); t.GetSettings().GetSignUp() == signup.Open {
		p.Roles = []string{oauth.RolePartner}
	}
	row, err := p.toRecord(nil)
	if err != nil {
		return nil, err
	}
	row.Tenant = tenant
	row.Id = randomID()
	if err := s.Users.setPassword(ctx, v, tenant, row, password); err != nil {
		return nil, err
	}
	user, err := s.Users.put(ctx, row, 0, false)
	if errors.Is(err, command.Conflict) {
		return nil, errReset.Because("the address has an account")
	}
	return user, err
}
