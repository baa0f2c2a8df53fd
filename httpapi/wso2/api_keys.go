package wso2

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/match"
)

// forEver is WSO2's lifetime of an API key that never expires.
const forEver = -1

// DecodeAPIKey reads WSO2's request for an API key, whose body is optional. The key works at all APIs that admit its application.
func DecodeAPIKey(c *fasthttp.RequestCtx, keyType string) (*applications.APIKeyInput, error) {
	var in struct {
		Name       string          `json:"keyName"`
		Lifetime   json.RawMessage `json:"validityPeriod"`
		Properties struct {
			Networks string `json:"permittedIP"`
			Referrer string `json:"permittedReferer"`
		} `json:"additionalProperties"`
	}
	if len(c.PostBody()) > 0 {
		if err := decodeKnown(c, &in); err != nil {
			return nil, err
		}
	}
	text := strings.Trim(strings.TrimPrefix(string(in.Lifetime), "null"), `"`) // scripts also send the number as a text
	lifetime, err := strconv.ParseInt(cmp.Or(text, "0"), 10, 64)
	if err != nil {
		return nil, access.InvalidField("validityPeriod", "whole seconds, or -1 for a key that never expires")
	}
	if in.Properties.Referrer != "" {
		return nil, access.InvalidField("permittedReferer", "an API key cannot be limited to a referrer; use permittedIP, or leave it out")
	}
	networks := strings.Fields(strings.ReplaceAll(in.Properties.Networks, ",", " "))
	return &applications.APIKeyInput{Name: in.Name, KeyType: keyType, Networks: networks, Lifetime: max(lifetime, 0)}, nil
}

// APIKeyOf returns the response that shows a new API key.
func APIKeyOf(key *applications.NewAPIKey) map[string]any {
	return map[string]any{"apikey": key.Text.Reveal(), "validityTime": cmp.Or(key.GetLifetime(), forEver)}
}

// DecodeAPIKeyID reads WSO2's request to revoke an API key, and returns the key's ID.
func DecodeAPIKeyID(c *fasthttp.RequestCtx) (string, error) {
	var in struct {
		Key string `json:"apikey"`
	}
	if err := decodeKnown(c, &in); err != nil {
		return "", err
	}
	hash, ok := match.HashAPIKey(in.Key)
	if !ok {
		return "", access.InvalidField("apikey", "send the whole API key")
	}
	return hash.ID(), nil
}
