package verify_test

import (
	"errors"
	"fmt"
	"log"

	"github.com/keyraft/keyraft/internal/verify"
)

// A token can be trusted after three steps: Parse, Verify and Check. None of them knows of revocations; package
// gateway does.
func Example() {
	const jwks = `{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"k1","x":"eM2Lgy4IqhweXk25oUWVHFMwqyHrHFC1QcZc6cEK80c"}]}`
	const jwt = "eyJhbGciOiJFZERTQSIsInR5cCI6ImF0K2p3dCIsImtpZCI6ImsxIn0." +
		"eyJpc3MiOiJodHRwczovL3N0cy5leGFtcGxlIiwic3ViIjoiYWxpY2UiLCJhdWQiOiJvcmRlcnMiLCJleHAiOjE4MDAwMDA2MDB9." +
		"lBCLPi0XGe5KFpbVbEeW7fFL89ve7Xc2MUb-Y5X9Aae2edb64jVFE06czvWnwSQcXBYBNDjzM6D7xVDb93NSAg"

	keys, err := verify.ParseJWKS([]byte(jwks))
	if err != nil {
		log.Fatal(err)
	}
	keySet, err := verify.NewKeySet(keys)
	if err != nil {
		log.Fatal(err)
	}

	token, err := verify.Parse(jwt)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := keySet.Verify(token, ""); err != nil {
		log.Fatal(err)
	}
	want := verify.Expect{
		Type:     "at+jwt",
		Issuer:   "https://sts.example",
		Audience: []string{"orders"},
		Now:      1_800_000_000, // time.Now().Unix()
	}
	if err := token.Check(want); err != nil {
		log.Fatal(err)
	}
	fmt.Println("subject:", token.Claims.Subject)

	want.Now += 3600
	fmt.Println("expired an hour later:", errors.Is(token.Check(want), verify.ErrExpired))
	// Output:
	// subject: alice
	// expired an hour later: true
}
