//go:build go1.27

package main

import (
	"github.com/lestrrat-go/jwx/v4/jwk"
	"github.com/lestrrat-go/jwx/v4/jwt"
)

func init() {
	libraries["jwx 4.7.1"+compiler] = func(_ string, set []byte, token string) error {
		keys, err := jwk.Parse(set)
		if err != nil {
			return err
		}
		_, err = jwt.ParseString(token, jwt.WithKeySet(keys))
		return err
	}
}
