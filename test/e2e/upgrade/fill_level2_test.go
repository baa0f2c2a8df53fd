package upgrade

import "github.com/stretchr/testify/assert"

// fillLevel2 stores what feature level 2 has added, and notes the calls that show what each setting means.
func (f *filler) fillLevel2() {
	if f.readLevel() < 2 {
		return
	}

	f.fillExceptions()
	f.fillReaders()
	f.fillProviderConditions()

	// The bin holds two entries with one ID.
	f.create(apisPath, f.guardedAPI("retired", object{"subscription": "open"}))
	f.remove(apisPath + "/" + f.named("retired"))
}

// fillExceptions stores an API that makes every exception to the defaults. The API wiki makes none.
func (f *filler) fillExceptions() {
	outsider := f.addKeyManager("friend")
	f.add(apisPath, "name", object{
		"name": f.named("forum"), "context": "/" + f.named("forum"), "subscription": "open", "partners": true,
		"open_to": []string{f.named("friend")}, "any_audience": true, "backend": "https://forum.example",
		"pass_preflights": true, "pass_identity": true, "keep_origin": true, "encoded_slashes": true,
		"operations": []object{
			{"method": "GET", "path": "/", "public": true, "without_slash": true},
			{"method": "GET", "path": "/health", "public": true, "websocket": true},
			{"method": "GET", "path": "/items/{id}", "scopes": []string{f.named("look")}},
			{"method": "POST", "path": "/files", "beyond_budget": true},
		},
	})

	preflight := []string{"Origin", "https://app.example", "Access-Control-Request-Method", "GET"}
	handshake := []string{"Upgrade", "websocket", "Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ=="}
	reader := f.addClient("", "browsing", object{"scope": f.named("look")})
	for _, name := range []string{"forum", "wiki"} {
		api, passes := "/"+f.named(name), name == "forum"
		f.noteCall(passes, call{Caller: "a client of a named server", Bearer: outsider, Method: "GET", Path: api + "/items/7"})
		f.noteCall(passes, call{Caller: "a browser", Method: "OPTIONS", Path: api + "/items/7", Header: preflight})
		f.noteCall(passes, call{Caller: "a WebSocket", Method: "GET", Path: api + "/health", Header: handshake})
		f.noteCall(passes, call{Caller: "a reader", Client: reader, Method: "GET", Path: api + "/items/a%2Fb"})
	}
	f.noteCall(true, call{Caller: "nobody", Method: "GET", Path: "/" + f.named("forum")})
	f.noteCall(false, call{Caller: "nobody", Method: "GET", Path: "/" + f.named("forum") + "/"})
}

func (f *filler) fillReaders() {
	f.signInWithRole("rita", "keyraft-reader", "keyraft:read").Await(200, "GET", apisPath, nil)
	f.ReaderToken = f.create("/admin/v1/tenants/default/admin-tokens", object{"name": f.named("auditor"), "read_only": true}).Field("token")
}

// checkReader requires that a token which could only read has gained no right, and lost none.
func (s *site) checkReader(c *contents) {
	s.t.Helper()
	if c.ReaderToken == "" {
		return
	}

	reader := s.As("Bearer " + c.ReaderToken)
	reader.Await(200, "GET", apisPath, nil)
	assert.Equal(s.t, 403, reader.Send("POST", "/admin/v1/roles", object{"name": "by-a-reader"}).Status)
}

// fillProviderConditions registers other servers whose hosts do not exist (RFC 2606).
func (f *filler) fillProviderConditions() {
	at := "https://" + f.Name + ".example/world"
	f.add("/admin/v1/identity-providers", "name", object{
		"name": f.named("world"), "enabled": false, "issuer": at, "client_id": "us", "client_secret": "a sealed secret",
		"bound_claims": object{"hd": "example.com"}, "roles_claim": "roles", "roles_by_name": true, "max_unconfirmed": "2h",
	})
	f.add("/admin/v1/trusted-issuers", "issuer", object{
		"issuer": at, "jwks_uri": at + "/jwks", "audiences": []string{"keyraft"}, "roles_claim": "roles", "roles_by_name": true,
	})
}
