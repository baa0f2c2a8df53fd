// This program reads lines of a key set's URL and a token, and prints for each library which tokens it accepts.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"

	"github.com/MicahParks/keyfunc/v3"
	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
	golangjwt "github.com/golang-jwt/jwt/v5"
	"github.com/lestrrat-go/jwx/v3/jwk"
	"github.com/lestrrat-go/jwx/v3/jwt"
	jwk4 "github.com/lestrrat-go/jwx/v4/jwk"
	jwt4 "github.com/lestrrat-go/jwx/v4/jwt"
)

type library func(url string, set []byte, token string) error

var libraries = map[string]library{
	"go-jose 4.1.9": func(_ string, set []byte, token string) error {
		var keys jose.JSONWebKeySet
		if err := json.Unmarshal(set, &keys); err != nil {
			return err
		}
		signed, err := jose.ParseSignedCompact(token, []jose.SignatureAlgorithm{"ES256", "EdDSA", "PS256", "RS256", "ML-DSA-44"})
		if err == nil {
			_, err = signed.Verify(keys)
		}
		return err
	},
	"go-oidc 3.22.0": func(url string, _ []byte, token string) error {
		_, err := oidc.NewRemoteKeySet(context.Background(), url).VerifySignature(context.Background(), token)
		return err
	},
	"golang-jwt 5.5.0 with keyfunc 3.9.2": func(url string, _ []byte, token string) error {
		keys, err := keyfunc.NewDefault([]string{url})
		if err == nil {
			_, err = golangjwt.Parse(token, keys.Keyfunc)
		}
		return err
	},
	"jwx 3.8.0": func(_ string, set []byte, token string) error {
		keys, err := jwk.Parse(set)
		if err == nil {
			_, err = jwt.ParseString(token, jwt.WithKeySet(keys))
		}
		return err
	},
	"jwx 4.11.0": func(_ string, set []byte, token string) error {
		keys, err := jwk4.Parse(set)
		if err == nil {
			_, err = jwt4.ParseString(token, jwt4.WithKeySet(keys))
		}
		return err
	},
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	cases := string(must(io.ReadAll(os.Stdin)))
	for name, verify := range libraries {
		marks := ""
		for line := range strings.Lines(cases) {
			url, token, _ := strings.Cut(strings.TrimSpace(line), " ")
			mark := "1"
			if err := verify(url, must(io.ReadAll(must(http.Get(url)).Body)), token); err != nil {
				log.Printf("%s: %s: %v", name, url, err)
				mark = "0"
			}
			marks += mark
		}
		fmt.Printf("%s\t%s\n", name, marks)
	}
}
