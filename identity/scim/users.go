package scim

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Limits of a user.
const (
	maxDocument = 16 << 10 // bytes of JSON
	maxEmails   = 20
)

var (
	errUserTaken = uniqueness.With("the tenant already has a user with this userName; choose another, or let an administrator set adopt_existing if it is the same person").
			WithStatus(http.StatusConflict)
	errAdmin = oauth.AccessDenied.With("SCIM cannot enable an administrator, or change her userName, externalId, email address or password; use the admin API").
			WithStatus(http.StatusForbidden)
	errAdopted = mutability.With("this source did not create the account, so it cannot set its password")
	errLinked  = mutability.With("this source did not create the account, so it cannot change its key before its first login; an administrator can allow that with adopt_existing")
)

type userStore struct{ *Request }

func (r *Request) findUser(id string) (*state.User, error) {
	if len(id) > maxName {
		return nil, errNotFound
	}
	u, err := r.View.User(r.Source.GetTenant(), id)
	if err != nil {
		return nil, err
	}
	if u == nil || u.GetScim().GetSource() != r.Source.GetName() {
		return nil, errNotFound
	}
	return u, nil
}

// documentOf returns the attributes that the source last sent. They are empty for a user whom no source manages.
func documentOf(u *state.User) (Object, error) {
	doc := Object{}
	if u.GetScim() == nil {
		return doc, nil
	}
	if err := json.Unmarshal(u.GetScim().GetDocument(), &doc); err != nil {
		return nil, fmt.Errorf("read the SCIM attributes of user %q: %w", u.GetId(), err)
	}
	return doc, nil
}

func (s userStore) candidates(f *condition) ([]string, error) {
	term := state.ScimEverybody
	switch {
	case f.required("id") != "":
		return []string{f.required("id")}, nil
	case f.required("userName") != "":
		term = state.ScimNamed(identity.SCIMKey(f.required("userName")))
	case f.required("externalId") != "":
		term = state.ScimExternalID(f.required("externalId"))
	case f.required("emails.value") != "":
		term = state.ScimAddress(f.required("emails.value"))
	}
	return s.View.ScimUserIDs(s.Source.GetTenant(), s.Source.GetName(), term)
}

func (s userStore) page(skip, count int) ([]string, int, error) {
	return s.View.ScimUserPage(s.Source, skip, count)
}

func (s userStore) read(id string, _ bool) (Object, error) {
	u, err := s.findUser(id)
	if err != nil {
		return nil, err
	}
	doc, err := documentOf(u)
	if err != nil {
		return nil, err
	}
	if doc["active"] != nil { // an administrator may have overruled the source
		doc["active"] = !u.GetDisabled()
	}
	var groups []any
	for _, name := range u.GetGroups() {
		g, err := s.groupNamed(name)
		if err != nil {
			return nil, err
		}
		if g.GetScim().GetSource() == s.Source.GetName() {
			group := g.GetScim()
			groups = append(groups, Object{"value": group.GetId(), "display": group.GetDisplayName(), "$ref": s.locationOf(Groups, group.GetId())})
		}
	}
	assign(doc, "groups", orNil(groups))
	return s.addMeta(Users, doc, id, u.GetCreatedAt(), u.GetUpdatedAt(), u.GetGeneration()), nil
}

func (s userStore) create(ctx context.Context, doc Object) (string, error) {
	if doc["active"] == nil {
		doc["active"] = true
	}
	account, err := s.findAdoptable(doc)
	if err != nil {
		return "", err
	}
	if account != nil {
		delete(doc, "password") // Okta sends a random one with every new user
	} else if account, err = s.newAccount(doc); err != nil {
		return "", err
	}
	u, err := s.write(ctx, account, doc)
	return u.GetId(), err
}

func (s userStore) update(ctx context.Context, id string, change edit) error {
	old, err := s.findUser(id)
	if err != nil {
		return err
	}
	doc, err := documentOf(old)
	if err != nil {
		return err
	}
	if err := s.checkVersion(old.GetGeneration()); err != nil {
		return err
	}

	if doc["active"] == false && !old.GetDisabled() { // an administrator has enabled her, and the source reads her as active
		doc["active"] = true
	}
	if doc["active"] == true && old.IsDisabledBy(state.ByScim+old.GetId()) { // a restore sets her attributes back, but not her deactivation
		doc["active"] = false
	}

	if doc, err = change(doc); err != nil {
		return err
	}
	_, err = s.write(ctx, old, doc)
	return err
}

// remove deactivates the user first. Her other accounts thus end while the request can still be repeated.
func (s userStore) remove(ctx context.Context, id string) error {
	if err := s.update(ctx, id, deactivate); err != nil {
		return err
	}
	return s.cfg.Users.Delete(ctx, s.View, s.Source.GetTenant(), id, 0)
}

// write gives the account old, which has no generation if it is new, the attributes in doc.
func (s userStore) write(ctx context.Context, old *state.User, doc Object) (*state.User, error) {
	before, err := documentOf(old)
	if err != nil {
		return nil, err
	}
	if err := s.protectSignIn(old, before, doc); err != nil {
		return nil, err
	}

	password := textOf(doc["password"])
	delete(doc, "password")
	next := proto.CloneOf(old)
	if next.Scim, err = s.describe(old, doc); err != nil {
		return nil, err
	}
	if !s.View.IsAdministrator(old) {
		next.SetDisabledBy(state.ByNotJoined, false)
	}
	held, err := s.takesHeldIdentity(old, next.GetScim(), doc["active"] != false)
	if err != nil {
		return nil, err
	}
	if held {
		next.SetDisabledBy(state.ByAdministrator, true)
	}

	profile := s.profileOf(next, before, doc)
	profile.Password = password
	changesStatus := profile.Enabled != nil && *profile.Enabled == old.IsDisabledBy(state.ByScim+old.GetId())
	if !proto.Equal(old, next) || password != "" || changesStatus {
		next, err = s.cfg.Users.StoreFromSCIM(ctx, s.View, next, profile)
	}

	wasInactive := before["active"] == false || old.GetDisabled()
	switch {
	case errors.Is(err, command.Conflict):
		return nil, errUserTaken
	case err != nil:
		return nil, err
	case doc["active"] == false, wasInactive && !next.GetDisabled():
		err = s.retry(ctx, func() error { return s.updateOtherAccounts(ctx, next) })
	}
	return next, err
}

// protectSignIn refuses the changes with which a source could take over an account. A deactivation must succeed, so
// there it takes them out of doc.
func (s userStore) protectSignIn(old *state.User, before, doc Object) error {
	if old.HasIdentitySource() || s.Source.GetIdentityProvider() != "" { // she has none here, but Okta sends one for everybody
		delete(doc, "password")
	}
	if old.GetScim() == nil {
		return nil
	}

	deactivates, isAdmin := doc["active"] == false, s.View.IsAdministrator(old)
	isAdopted := old.GetScim().GetAdopted()
	if deactivates && (isAdmin || isAdopted) {
		delete(doc, "password")
	}

	subjects, err := s.cfg.Broker.SubjectsAt(s.View, old, s.provider().GetId())
	if err != nil {
		return err
	}
	keyDecidesOwner := isAdopted && old.GetStore() == "" && len(subjects) == 0
	changesKey := doc[s.Source.GetJoinBy()] != before[s.Source.GetJoinBy()]
	keepsNames := doc["userName"] == before["userName"] && doc["externalId"] == before["externalId"]
	keepsSignIn := keepsNames && primaryOf(doc["emails"]) == primaryOf(before["emails"]) && doc["password"] == nil
	enables := old.GetDisabled() && doc["active"] == true

	switch {
	case isAdmin && deactivates:
		for _, name := range []string{"userName", "externalId", "emails"} {
			assign(doc, name, before[name])
		}
	case isAdmin && (enables || !keepsSignIn):
		return errAdmin
	case isAdopted && doc["password"] != nil:
		return errAdopted
	case keyDecidesOwner && changesKey && !s.Source.GetAdoptExisting():
		return errLinked
	case changesKey && old.GetSubjectOwner() != "" && len(subjects) == 0 && deactivates:
		assign(doc, "externalId", before["externalId"])
	case changesKey && old.GetSubjectOwner() != "" && len(subjects) == 0: // another person would sign in with her sub
		return errKeptSubject
	}
	return nil
}

// describe returns the stored form of doc.
func (s userStore) describe(old *state.User, doc Object) (*state.ScimUser, error) {
	document, err := json.Marshal(doc)
	if err != nil {
		return nil, err
	}
	limit := maxDocument
	if doc["active"] == false { // there is always room for a deactivation
		limit += len(`"active":false,`)
	}
	if len(document) > limit || len(listOf(doc["emails"])) > maxEmails {
		return nil, invalidValue.Withf("a user may have at most %d bytes of attributes and %d email addresses", maxDocument, maxEmails)
	}
	name := textOf(doc["userName"])
	u := &state.ScimUser{
		Source: s.Source.GetName(), UserName: name, Key: identity.SCIMKey(name), ExternalId: textOf(doc["externalId"]), Document: document,
		Adopted:  old.GetScim().GetAdopted() || old.GetGeneration() != 0 && old.GetScim() == nil,
		Provider: old.GetScim().GetProvider(),
	}
	for _, email := range listOf(doc["emails"]) {
		u.EmailKeys = append(u.EmailKeys, strings.ToLower(textOf(objectOf(email)["value"])))
	}
	return u, nil
}

// profileOf returns the account's profile with what has changed from before to doc. The rest stays as the user or an
// administrator has set it.
func (s userStore) profileOf(u *state.User, before, doc Object) *identity.Profile {
	p, isAdmin := identity.ProfileOf(u), s.View.IsAdministrator(u)
	follow := func(field *string, read func(Object) string) bool {
		changes := read(doc) != read(before) && read(doc) != *field
		if changes {
			*field = read(doc)
		}
		return changes
	}

	follow(&p.Name, func(d Object) string {
		return cmp.Or(textOf(d["displayName"]), textOf(objectOf(d["name"])["formatted"]))
	})
	follow(&p.GivenName, func(d Object) string { return textOf(objectOf(d["name"])["givenName"]) })
	follow(&p.FamilyName, func(d Object) string { return textOf(objectOf(d["name"])["familyName"]) })
	follow(&p.Locale, func(d Object) string { return cmp.Or(textOf(d["locale"]), textOf(d["preferredLanguage"])) })

	p.Enabled = nil
	if active, ok := doc["active"].(bool); ok && (!active || !isAdmin) {
		p.Enabled = &active
	}

	if isAdmin || u.GetScim().GetAdopted() {
		return p
	}
	if follow(&p.Username, func(d Object) string { return textOf(d["userName"]) }) && s.needsOtherName(u, p.Username) {
		p.Username = "scim-" + strings.ToLower(rand.Text())
	}
	if follow(&p.Email, func(d Object) string { return primaryOf(d["emails"]) }) {
		p.EmailVerified = s.Source.GetTrustEmail() && p.Email != ""
	}
	if follow(&p.PhoneNumber, func(d Object) string { return primaryOf(d["phoneNumbers"]) }) {
		p.PhoneVerified = false
	}
	return p
}

// primaryOf returns the value of a list's primary item, or else of its first.
func primaryOf(list any) string {
	items := listOf(list)
	if len(items) == 0 {
		return ""
	}
	return textOf(objectOf(items[max(slices.IndexFunc(items, isPrimary), 0)])["value"])
}
