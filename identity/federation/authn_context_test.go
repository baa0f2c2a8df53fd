package federation

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/saml"
)

const (
	classWeakPassword = classPrefix + "Password"
	classPassword     = classPrefix + "PasswordProtectedTransport"
	classKerberos     = classPrefix + "Kerberos"
	classMFA          = "https://refeds.org/profile/mfa"
	classMicrosoftMFA = "http://schemas.microsoft.com/claims/multipleauthn"
)

var (
	byPassword = []string{identity.AMRPassword}
	byFactors  = []string{identity.AMRPassword, identity.AMRFactors}
	byProvider = []string{identity.AMRExternal}
)

func asking(comparison string, classes ...string) *saml.RequestedContext {
	return &saml.RequestedContext{Comparison: comparison, Classes: classes}
}

func TestWhichClassALoginAsserts(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		asked *saml.RequestedContext
		amr   []string
		want  string
	}{
		{"unasked, a password has its usual class", nil, byPassword, classPassword},
		{"unasked, two factors have the strongest class", nil, byFactors, classMFA},
		{"a login at a provider is unspecified", nil, byProvider, classPrefix + "unspecified"},
		{"a password has the weaker class if that is asked for", asking("exact", classWeakPassword), byPassword, classWeakPassword},
		{"one of several classes is enough", asking("exact", classMFA, classPassword), byPassword, classPassword},
		{"the order of the request decides", asking("exact", classPassword, classMFA), byFactors, classPassword},
		{"two factors include the password", asking("exact", classPassword), byFactors, classPassword},
		{"a minimum gets the name that it has asked for", asking("minimum", classMicrosoftMFA), byFactors, classMicrosoftMFA},
		{"a ticket is as good as a password", asking("minimum", classPassword), []string{identity.AMRWindows}, classKerberos},
		{"a protected password is better than a plain one", asking("better", classWeakPassword), byPassword, classPassword},
		{"two factors are better than a password", asking("better", classPassword), byFactors, classMFA},
		{"a password stays below a maximum of two factors", asking("maximum", classMFA), byPassword, classPassword},
		{"a maximum hides a second factor", asking("maximum", classPassword), byFactors, classPassword},
	} {
		request := SSORequest{Classes: acceptedClasses(tt.asked)}
		assert.Equal(t, tt.want, request.contextClass(tt.amr), tt.name)
		assert.Equal(t, NeedNothing, request.LoginNeed(tt.amr, false), tt.name)
	}
}

func TestWhatARequestedClassStillNeeds(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name       string
		asked      *saml.RequestedContext
		amr        []string
		hasTickets bool
		want       Need
	}{
		{"a password does not pass for two factors", asking("exact", classMFA), byPassword, false, NeedFactor},
		{"nor does it under Microsoft's name for them", asking("exact", classMicrosoftMFA), byPassword, false, NeedFactor},
		{"a password is below a minimum of two factors", asking("minimum", classMFA), byPassword, false, NeedFactor},
		{"a password is not better than a password", asking("better", classPassword), byPassword, false, NeedFactor},
		{"a login at a provider does not pass for a password", asking("exact", classPassword), byProvider, false, NeedPassword},
		{"a provider's user is asked for a factor where one will do", asking("minimum", classPassword), byProvider, false, NeedFactor},
		{"Kerberos needs a ticket", asking("exact", classKerberos), byPassword, true, NeedTicket},
		{"Kerberos is impossible in a tenant without tickets", asking("exact", classKerberos), byPassword, false, NeedImpossible},
	} {
		request := SSORequest{Classes: acceptedClasses(tt.asked)}
		assert.Equal(t, tt.want, request.LoginNeed(tt.amr, tt.hasTickets), tt.name)
	}
}

func TestRequestsThatNoLoginSatisfies(t *testing.T) {
	t.Parallel()
	for name, asked := range map[string]*saml.RequestedContext{
		"the class is unknown":               asking("exact", classPrefix+"Smartcard"),
		"the minimum is unknown":             asking("minimum", classPrefix+"X509"),
		"the maximum is unknown":             asking("maximum", classPrefix+"X509"),
		"nothing is better than two factors": asking("better", classMFA),
		"it names no class":                  asking("exact"),
	} {
		assert.Empty(t, acceptedClasses(asked), name)
	}
}
