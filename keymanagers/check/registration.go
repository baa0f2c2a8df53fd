package check

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

func newCheckName() string { return "keyraft-check-" + strings.ToLower(rand.Text()[:8]) }

// create registers a client as it would for a developer.
func (l *life) create(ctx context.Context) {
	const step = keymanagers.StepRegistration
	settings, err := l.r.ResolveSettings(l.v, l.draft, l.in.Settings)
	if err != nil {
		l.skip("give the check this field in additional_properties", err.Error(), step)
		return
	}
	want := keymanagers.Client{
		Name: newCheckName(), Title: checkTitle,
		GrantTypes: []string{keymanagers.MachineGrant}, Scopes: l.in.Scopes, Settings: settings,
	}
	if likely := l.likelyScopes(); len(want.Scopes) == 0 && len(likely) > 0 {
		want.Scopes = likely[:1]
	}

	errScopes := l.createScopes(ctx)

	var remarks []string
	var last error
	try := func() bool {
		if mayHaveCreated(ctx, last) { // another attempt could leave a second client
			return false
		}
		ask := want
		var answer keymanagers.Client
		answer, last = l.connector.Create(ctx, ask)
		if errors.Is(last, keymanagers.ErrRefused) && len(l.in.Scopes) == 0 && len(ask.Scopes) > 0 {
			ask.Scopes = nil
			if answer, last = l.connector.Create(ctx, ask); last == nil {
				remarks = append(remarks, fmt.Sprintf("it refused a client with the scope %s", want.Scopes[0]))
			}
		}
		if errors.Is(last, keymanagers.ErrRefused) && !l.offersMachines() {
			ask.GrantTypes = []string{codeGrant}
			ask.RedirectURIs = []string{keymanagers.UnusedRedirectURI}
			answer, last = l.connector.Create(ctx, ask)
		}
		if last != nil {
			return false
		}

		l.client = ask.WithAnswer(answer)
		l.isOurs = true
		l.asked = ask.Scopes
		l.client.ID = answer.ID
		l.client.Secret = answer.Secret
		remarks = append(remarks, describeAnswer(ask, l.client, answer)...)
		if err := l.prepare(ctx, l.client); err != nil {
			remarks = append(remarks, fmt.Sprintf("it could not give it the audience: %v", err))
		}
		return true
	}

	detail := func() string {
		return strings.Join(append([]string{fmt.Sprintf("it created the client %q", toPrintable(l.client.ID))}, remarks...), "; ")
	}
	if try() {
		l.add(step, WorksYes, "", "%s", detail())
		return
	}

	err = last
	if field, ok := errors.AsType[*validation.FieldError](err); ok && field.Field == "scopes" {
		const fix = "name a scope that the server has, or one of an API that is confirmed for this key manager"
		l.fail(step, fix, "a key cannot have these scopes: %v", cmp.Or(errScopes, err))
		return
	}

	if patch := l.tryRemedies(step, try); patch != nil {
		l.propose(step, patch, "developers would get no keys: %v. With other settings %s", err, detail())
		return
	}

	f := l.fail(step, "", "developers would get no keys: %v%s", err, l.removeRemains(ctx, want))
	f.change = patch{"registration": false}
	switch {
	case keymanagers.HasDetail(err, keymanagers.MachineGrant):
		f.Fix = "let new clients have " + keymanagers.MachineGrant + " there, or remove it from grant_types"
		f.change = nil
	case keymanagers.IsOutage(ctx, err):
		f.Fix = "try again when the server answers, or turn registration off"
		f.change = nil
	case l.draft.GetType() == keymanagers.GenericType &&
		(errors.Is(err, keymanagers.ErrCredentials) || keymanagers.HasDetail(err, "access_denied")):
		f.Fix = "get a token for registrations from the server, and set it as the connection's initial_access_token; or turn registration off"
	default:
		f.Fix = "check endpoints.register, and give the connection the right to create clients, or turn registration off"
	}
}

func mayHaveCreated(ctx context.Context, err error) bool {
	return keymanagers.IsOutage(ctx, err) || errors.Is(err, keymanagers.ErrBadResponse)
}

// removeRemains deletes the client that a failed creation may have left. If it cannot, it returns a sentence that
// names the client. Even a refusal may come after the server has stored it.
func (l *life) removeRemains(ctx context.Context, want keymanagers.Client) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTime)
	defer cancel()

	var err error
	if want.ID, err = keymanagers.FindClientID(ctx, l.connector, want.Name); want.ID != "" {
		err = keymanagers.DeleteClient(ctx, l.connector, &want)
	}
	if err == nil && keymanagers.Implements[keymanagers.Lister](l.connector) {
		return ""
	}
	return fmt.Sprintf(". If the server has stored clients all the same, they are named %q; delete them", want.Name)
}

// describeAnswer lists what a server has done differently than it was asked.
func describeAnswer(asked, got, answer keymanagers.Client) (remarks []string) {
	compare := func(what string, asked, got []string) {
		if !slices.Equal(slices.Sorted(slices.Values(asked)), slices.Sorted(slices.Values(got))) {
			remarks = append(remarks, fmt.Sprintf("its %s are [%s] instead of %v", what, toPrintable(strings.Join(got, " ")), asked))
		}
	}
	compare("grant types", asked.GrantTypes, got.GrantTypes)
	compare("redirect URIs", asked.RedirectURIs, got.RedirectURIs)
	compare("scopes", asked.Scopes, got.Scopes)
	if !answer.ExpiresAt.IsZero() {
		remarks = append(remarks, "its secret expires on "+answer.ExpiresAt.UTC().Format(time.DateOnly))
	}
	return remarks
}
