package api

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// onePerson goes through the ways in which somebody at the provider corp gets an account.
type onePerson struct {
	*fakeProvider
	source scimClient
	claim  string // the provider's subject claim

	account, scimID string // "" until she has one
	isSelfLinked    bool
	isWaiting       bool // the source has created her account, and she has not signed in yet
	isCreated       bool // by a login
	mustMove        bool // her account waits for the login that gives it her new key
}

// keysOfOnePerson are her values of the two subject claims. Her neighbour has them the other way round.
var keysOfOnePerson = map[string]string{"sub": "k1", "oid": "k2"}

func (o *onePerson) claims(groups ...string) object {
	return object{
		"sub": "k1", "oid": "k2", "preferred_username": "erin", "email": "e@corp.example", "email_verified": true, "groups": groups,
	}
}

// reach notes the account that a step has led to, which must be the only one that she has.
func (o *onePerson) reach(id string) {
	if o.account == "" {
		o.account = id
	}
	require.Equal(o.t, o.account, id)
}

func (o *onePerson) signIn() {
	o.isCreated = o.isCreated || o.account == ""
	o.reach(text(o.login(o.claims("eng", "approvers", "ops")), "sub"))
	o.isWaiting, o.mustMove = false, false
}

func (o *onePerson) provision() {
	if o.mustMove {
		refused := o.source.Expect(409, "POST", "/Users", scimUser("erin", `"externalId":"k2"`))
		require.Contains(o.t, refused.Body, "keyraft user link")
		return
	}
	o.isWaiting = o.account == ""
	o.scimID = o.source.addUser("erin", `"externalId":"`+keysOfOnePerson[o.claim]+`"`)
	o.reach(o.scimID)
}

func (o *onePerson) importUser() {
	created := o.Send("POST", "/admin/v1/users", object{
		"username": "imported", "email": "E@corp.example", "roles": []string{"approver"}, "imported": object{
			"links": []object{{"provider": "corp", "subject": keysOfOnePerson[o.claim], "roles": []string{"approver"}}},
		},
	})
	if created.Status != 400 || o.account == "" {
		require.Equal(o.t, 201, created.Status, created.Body)
		o.reach(created.Field("id"))
	}
}

func (o *onePerson) linkHerself() {
	hadNone := o.account == ""
	o.connectAs(o.claims("eng", "approvers", "ops"))
	links := o.Expect(200, "GET", "/admin/v1/users/"+o.userID("alice")+"/credentials", nil).JSON["items"].([]any)
	if o.isSelfLinked = len(links) > 0; o.isSelfLinked || hadNone {
		require.True(o.t, o.isSelfLinked, "the link was refused")
		o.reach(o.userID("alice"))
	}
}

// changeKey lets the source follow, as its administrator must. Only a login, or the name that it has given her account, can tell
// that her two values belong together, so she signs in if she has another kind of account.
func (o *onePerson) changeKey() {
	o.claim = "oid"
	o.patch(cutOffCorp, 200, `{"subject_claim":"oid"}`)
	if o.isWaiting {
		o.source.change(200, "/Users/"+o.scimID, `{"op":"replace","path":"externalId","value":"k2"}`)
	}
	if o.mustMove = o.isCreated && o.scimID == ""; o.account != "" && !o.mustMove {
		o.signIn()
	}
}

func TestAnImportedAccountThatWaitsForItsNewKeyGetsNoTwin(t *testing.T) {
	t.Parallel()
	source, p := startSCIMWithProvider(t)
	p.Expect(201, "POST", "/admin/v1/users", object{
		"username": "sam", "email": "sam@corp.example", "email_verified": true,
		"imported": object{"links": []object{{"provider": "corp", "subject": "k1"}}},
	})
	p.patch(cutOffCorp, 200, `{"subject_claim":"oid"}`)
	twin := scimUser("samuel", `"externalId":"k2"`, `"emails":[{"value":"sam@corp.example"}]`)
	assert.Contains(t, source.Expect(409, "POST", "/Users", twin).Body, "keyraft user link")
}

func TestAnAccountThatWaitsForItsNewKeyGetsNoTwin(t *testing.T) {
	t.Parallel()
	o := &onePerson{claim: "sub"}
	o.source, o.fakeProvider = startSCIMWithProvider(t)
	o.addRoleRules()
	for _, step := range []func(){o.signIn, o.changeKey, o.provision, o.importUser, o.signIn, o.provision, o.checkOutcome} {
		step()
	}
}

// TestAPersonHasOneAccountInEveryOrder takes seeded samples of the orders of login, SCIM, import, link and a changed key.
func TestAPersonHasOneAccountInEveryOrder(t *testing.T) {
	t.Parallel()
	steps := map[string]func(*onePerson){
		"login": (*onePerson).signIn, "scim": (*onePerson).provision, "import": (*onePerson).importUser,
		"link": (*onePerson).linkHerself, "key": (*onePerson).changeKey,
	}
	names := []string{"login", "scim", "import", "link", "key"}
	for seed := range 30 {
		order := slices.Clone(names)
		order[0], order[seed%len(order)] = order[seed%len(order)], order[0] // each step comes first equally often
		random, rest := rand.New(rand.NewPCG(uint64(seed), 0)), order[1:]
		random.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
		order = order[:2+random.IntN(len(order)-1)]

		t.Run(fmt.Sprint(seed, " ", strings.Join(order, " ")), func(t *testing.T) {
			t.Parallel()
			o := &onePerson{claim: "sub"}
			o.source, o.fakeProvider = startSCIMWithProvider(t)
			o.addRoleRules()
			for _, step := range order {
				steps[step](o)
			}
			o.checkOutcome()
		})
	}
}

func (o *onePerson) checkOutcome() {
	o.signIn()
	want := []string{"engineer", "approver", "admin"}
	if o.isSelfLinked && o.scimID == "" { // a source that adopts her account leaves it no way in but the provider
		want = want[:2]
	}
	assert.ElementsMatch(o.t, want, o.heldRoles(o.account))

	o.reach(text(o.login(o.claims("eng")), "sub"))
	assert.Equal(o.t, []string{"engineer"}, o.heldRoles(o.account), "she has left two groups")

	users := o.Expect(200, "GET", "/admin/v1/users", nil).JSON["items"].([]any)
	users = slices.DeleteFunc(users, func(u any) bool { return u.(object)["id"] == o.account || u.(object)["username"] == "alice" })
	assert.Empty(o.t, users, "further accounts")
	assert.NotEqual(o.t, o.account, o.login(object{"sub": "k2", "oid": "k1", "preferred_username": "erin"})["sub"], "her neighbour's")
}
