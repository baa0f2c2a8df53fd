package wso2is

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"

	"github.com/keyraft/keyraft/keymanagers"
)

// boundScope is a scope in the server's scope API. Bindings lists the roles that may use it.
type boundScope struct {
	Name        string   `json:"name,omitempty"`
	DisplayName string   `json:"displayName"`
	Description string   `json:"description"`
	Bindings    []string `json:"bindings"`
}

// ListScopes returns the names of the WSO2 tenant's scopes.
func (c *connector5) ListScopes(ctx context.Context) ([]string, error) {
	const size = 100
	var names []string
	for first := 1; ; first += size {
		var page []boundScope
		if err := c.do(ctx, http.MethodGet, c.scopes+"?startIndex="+strconv.Itoa(first)+"&count="+strconv.Itoa(size), nil, &page); err != nil {
			return nil, err
		}
		for _, s := range page {
			names = append(names, s.Name)
		}
		if len(page) < size {
			return names, nil
		}
	}
}

// PutScope creates or updates a scope and binds it to the given roles.
func (c *connector5) PutScope(ctx context.Context, name, description string, roles []string) error {
	s := boundScope{DisplayName: name, Description: description, Bindings: append([]string{}, roles...)}
	err := c.do(ctx, http.MethodPut, c.scopes+"/name/"+url.PathEscape(name), s, nil)
	if errors.Is(err, keymanagers.ErrNoClient) {
		s.Name = name
		return c.do(ctx, http.MethodPost, c.scopes, s, nil)
	}
	return err
}

// DeleteScope removes a scope.
func (c *connector5) DeleteScope(ctx context.Context, name string) error {
	if err := c.do(ctx, http.MethodDelete, c.scopes+"/name/"+url.PathEscape(name), nil, nil); !errors.Is(err, keymanagers.ErrNoClient) {
		return err
	}
	return nil
}
