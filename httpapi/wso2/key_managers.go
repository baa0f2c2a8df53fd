package wso2

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/match"
)

// residentName is WSO2's name for the built-in key manager.
const residentName = "Resident Key Manager"

// KeyManagerName returns the name that WSO2's scripts expect for a key manager.
func KeyManagerName(name string) string {
	if name == match.Resident {
		return residentName
	}
	return name
}

// KeyManager is a key manager in the format of API Manager's admin API.
type KeyManager struct {
	ID               string                     `json:"id"`
	Name             string                     `json:"name"`
	DisplayName      string                     `json:"displayName"`
	Type             string                     `json:"type"`
	Description      string                     `json:"description"`
	WellKnown        string                     `json:"wellKnownEndpoint"`
	Issuer           string                     `json:"issuer"`
	Alias            string                     `json:"alias"`
	Endpoints        []Endpoint                 `json:"endpoints"`
	Certificates     *Certificates              `json:"certificates,omitempty"`
	GrantTypes       []string                   `json:"availableGrantTypes"`
	TokenGeneration  bool                       `json:"enableTokenGeneration"`
	OutOfBand        bool                       `json:"enableMapOAuthConsumerApps"`
	Registration     bool                       `json:"enableOAuthAppCreation"`
	SelfValidateJWT  bool                       `json:"enableSelfValidationJWT"`
	ClaimMappings    []ClaimMapping             `json:"claimMapping"`
	ConsumerKeyClaim string                     `json:"consumerKeyClaim"`
	ScopesClaim      string                     `json:"scopesClaim"`
	TokenHandling    []TokenHandling            `json:"tokenValidation"`
	Enabled          bool                       `json:"enabled"`
	Global           bool                       `json:"global"`
	Connection       map[string]json.RawMessage `json:"additionalProperties"`
	Permissions      Permissions                `json:"permissions"`
	TokenType        string                     `json:"tokenType"`
}

// The parts of a KeyManager.
type (
	Endpoint struct {
		Name  string `json:"name"`
		Value string `json:"value"`
	}
	Certificates struct {
		Type  string `json:"type"` // JWKS, PEM
		Value string `json:"value"`
	}
	ClaimMapping struct {
		Remote string `json:"remoteClaim"`
		Local  string `json:"localClaim"`
	}
	TokenHandling struct {
		ID     int             `json:"id"`
		Enable bool            `json:"enable"`
		Type   string          `json:"type"` // REFERENCE, JWT, CUSTOM
		Value  json.RawMessage `json:"value"`
	}
	Permissions struct {
		Type  string   `json:"permissionType"`
		Roles []string `json:"roles"`
	}
)

// TypeName returns the name under which WSO2's gateways and notifiers know one of our key manager types.
func TypeName(kind string) string { return TypeNameOr(kind, "Custom") }

// TypeNameOr returns WSO2's name for one of our key manager types, or fallback if it has none.
func TypeNameOr(kind, fallback string) string {
	for name, ourName := range typeNames {
		if ourName == kind {
			return name
		}
	}
	return fallback
}

// EndpointsOf lists urls, which are keyed by our endpoint names, under WSO2's names.
func EndpointsOf(urls map[string]string) []Endpoint {
	list := []Endpoint{}
	for _, name := range slices.Sorted(maps.Keys(endpointNames)) {
		if url := urls[endpointNames[name]]; url != "" && strings.HasSuffix(name, "_endpoint") {
			list = append(list, Endpoint{name, url})
		}
	}
	return list
}

// ParseDiscovery reads the multipart form of a discovery request. kind is our name for the key manager's type.
func ParseDiscovery(c *fasthttp.RequestCtx) (url, kind string, err error) {
	form := map[string]string{}
	media, params, err := mime.ParseMediaType(string(c.Request.Header.ContentType()))
	if err != nil || media != "multipart/form-data" || params["boundary"] == "" {
		return "", "", access.InvalidField("", "send url and type as multipart/form-data")
	}

	for parts := multipart.NewReader(bytes.NewReader(c.PostBody()), params["boundary"]); ; {
		part, err := parts.NextPart()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return "", "", access.InvalidField("", "the form is malformed")
		}
		value, err := io.ReadAll(part)
		if err != nil || len(form) > 10 {
			return "", "", access.InvalidField("", "the form is malformed")
		}
		form[part.FormName()] = string(value)
	}
	return form["url"], ourType(form["type"]), nil
}
