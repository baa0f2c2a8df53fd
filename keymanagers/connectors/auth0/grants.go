package auth0

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/keyraft/keyraft/keymanagers"
)

// grant is a client grant, which lets an application request tokens for an API.
type grant struct {
	ID       string   `json:"id,omitempty"`
	ClientID string   `json:"client_id,omitempty"`
	Audience string   `json:"audience,omitempty"`
	Subject  string   `json:"subject_type,omitempty"`
	Scope    []string `json:"scope"`
}

// The values of grant.Subject.
const (
	forItself = "" // Auth0's default, which it calls client
	forUsers  = "user"
)

// grantedAudience is the key in Client.Management of the API for which Keyraft has last written a mapped client's grant.
const grantedAudience = "granted_audience"

// subjectsOf returns for whom a client needs a grant.
func subjectsOf(want keymanagers.Client) []string {
	switch {
	case want.Settings.Get("audience_of_api") == "":
		return nil
	case signsUsersIn(want): // a third party gets no user's token without one
		return []string{forItself, forUsers}
	}
	return []string{forItself}
}

func (c *Connector) listGrants(ctx context.Context, id string) (all []grant, err error) {
	const size = 100 // Auth0's maximum
	for page := 0; ; page++ {
		var found []grant
		query := url.Values{"client_id": {id}, "per_page": {strconv.Itoa(size)}, "page": {strconv.Itoa(page)}}
		if err := c.do(ctx, http.MethodGet, "/client-grants?"+query.Encode(), nil, &found); err != nil {
			return nil, err
		}
		for _, g := range found {
			if g.Subject == "client" {
				g.Subject = forItself
			}
			if g.ClientID == id { // a default grant is that of every third party
				all = append(all, g)
			}
		}
		if len(found) < size {
			return all, nil
		}
	}
}

// readGrants returns target's API and those of its scopes that the client has in each grant that it needs. Both lists are empty,
// but not nil, if a grant is missing.
func (c *Connector) readGrants(ctx context.Context, target keymanagers.Client) (audience, scopes []string, err error) {
	all, err := c.listGrants(ctx, target.ID)
	api := target.Settings.Get("audience_of_api")
	scopes = append([]string{}, target.Scopes...)
	for _, subject := range subjectsOf(target) {
		i := slices.IndexFunc(all, func(g grant) bool { return g.Audience == api && g.Subject == subject })
		if i < 0 {
			return []string{}, []string{}, err
		}
		scopes = slices.DeleteFunc(scopes, func(scope string) bool { return !slices.Contains(all[i].Scope, scope) })
	}
	return []string{api}, scopes, nil
}

// narrowGrants removes the grants and scopes that want lacks, and returns the wanted grants that remain. A mapped client keeps
// those that Keyraft has not written.
func (c *Connector) narrowGrants(ctx context.Context, want keymanagers.Client) (kept []grant, err error) {
	all, err := c.listGrants(ctx, want.ID)
	if err != nil {
		return nil, err
	}

	for _, g := range all {
		wanted := g.Audience == want.Settings.Get("audience_of_api") && slices.Contains(subjectsOf(want), g.Subject)
		ours := want.Name != "" || g.Audience == want.Management[grantedAudience] && g.Subject == forItself
		switch {
		case wanted:
			scopes := slices.DeleteFunc(slices.Clone(g.Scope), func(scope string) bool { return !slices.Contains(want.Scopes, scope) })
			err = c.setScopes(ctx, g, scopes)
			g.Scope = scopes
			kept = append(kept, g)
		case ours:
			err = c.do(ctx, http.MethodDelete, "/client-grants/"+url.PathEscape(g.ID), nil, nil)
		}
		if err != nil && !errors.Is(err, keymanagers.ErrNoClient) { // a grant that is gone gives nothing
			return nil, err
		}
	}
	return kept, nil
}

// widenGrants adds the grants and scopes of want that kept lacks.
func (c *Connector) widenGrants(ctx context.Context, want keymanagers.Client, kept []grant) (err error) {
	audience := want.Settings.Get("audience_of_api")
	for _, subject := range subjectsOf(want) {
		if i := slices.IndexFunc(kept, func(g grant) bool { return g.Subject == subject }); i >= 0 {
			err = c.setScopes(ctx, kept[i], want.Scopes)
		} else {
			g := grant{ClientID: want.ID, Audience: audience, Subject: subject, Scope: append([]string{}, want.Scopes...)}
			err = c.do(ctx, http.MethodPost, "/client-grants", g, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *Connector) setScopes(ctx context.Context, g grant, scopes []string) error {
	if slices.Equal(g.Scope, scopes) {
		return nil
	}
	return c.do(ctx, http.MethodPatch, "/client-grants/"+url.PathEscape(g.ID), grant{Scope: append([]string{}, scopes...)}, nil)
}
