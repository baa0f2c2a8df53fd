package api

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestAGroupsNameStandsForOneGroup(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	const groups = "ou=groups," + testpeer.BaseDN
	groupOf := func(dn, member string) string {
		return fmt.Sprintf("dn: %s\nobjectClass: groupOfNames\nmember: uid=%s,ou=people,%s\n\n", dn, member, testpeer.BaseDN)
	}

	for name, giveRole := range map[string]func(*fixture){
		"in a rule": func(s *fixture) {
			s.patch("user-stores/CORP", 200, `{"role_mapping":[{"remote":"admins","local":"clerk"}]}`)
		},
		"of a registered group": func(s *fixture) { s.create("groups", object{"name": "CORP/Admins", "roles": []string{"clerk"}}) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d, s := testpeer.StartLDAP(t, 0), newDirectoryFixture(t)
			s.addOpenLDAP(d)
			giveRole(s)
			d.ApplyLDIF(t, groupOf("cn=Admins,"+groups, "bob"))
			s.passwordLogin(200, "bob", phrase, "orders")

			d.ApplyLDIF(t, "dn: ou=chess club,"+groups+"\nobjectClass: organizationalUnit\n\n"+groupOf("cn=Admins,ou=chess club,"+groups, "carol"))
			assert.Equal(t, "invalid_scope", s.passwordLogin(400, "carol", phrase, "orders")["error"])
			s.passwordLogin(200, "carol", phrase, "openid")
			s.passwordLogin(200, "bob", phrase, "orders")
			assert.Contains(t, s.expectCLI(1, "user-store", "check", "CORP"), "several groups have this name")

			s.patch("user-stores/CORP", 200, `{"role_mapping":[{"remote":"cn=Admins,ou=chess club,`+groups+`","local":"clerk"}]}`)
			s.passwordLogin(200, "carol", phrase, "orders")
		})
	}
}

func TestAgentsPauseWhileADirectoryDoesNotFindTheirOwner(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	d, s := testpeer.StartLDAP(t, 0), newDirectoryFixture(t)
	s.addOpenLDAP(d)
	s.patch("tenants/default", 200, `{"grant_types":["password","client_credentials"]}`)
	s.passwordLogin(200, "bob", phrase, "openid")
	agent := s.newAgent("helper", s.userID("CORP/bob"), nil)
	runsAfter := func(change func()) bool {
		change()
		require.NoError(t, s.node.RecheckOwners(t.Context()))
		return agent.Send("POST", "/oauth2/token", "grant_type=client_credentials").Status == 200
	}
	setBase := func(unit string) func() {
		return func() { s.patch("user-stores/CORP", 200, `{"user_base":"ou=`+unit+`,`+testpeer.BaseDN+`"}`) }
	}
	setEnd := func(year string) func() {
		return func() {
			d.ApplyLDIF(t, "dn: uid=bob,ou=people,"+testpeer.BaseDN+"\nchangetype: modify\nreplace: pwdEndTime\npwdEndTime: "+year+"0101000000Z\n")
		}
	}
	d.ApplyLDIF(t, "dn: ou=guests,"+testpeer.BaseDN+"\nobjectClass: organizationalUnit\n\n"+
		"dn: uid=guest,ou=guests,"+testpeer.BaseDN+"\nobjectClass: inetOrgPerson\ncn: guest\nsn: guest\n")

	assert.False(t, runsAfter(setBase("guests")))
	assert.Equal(t, "paused", s.Expect(200, "GET", "/admin/v1/agents/helper", nil).Field("stop_reason"))
	assert.True(t, runsAfter(setBase("people")))

	assert.False(t, runsAfter(setEnd("2020")))
	assert.False(t, runsAfter(setEnd("2200")), "the directory had said that his account has ended")
}
