package api

func (h *openAPISuite) checkBin() {
	call := func(method, path string, body any, status int) Response {
		h.t.Helper()
		return h.check(apiCall{method: method, path: path, body: body, auth: "Bearer " + h.node.AdminToken(), status: status})
	}
	for kind, body := range map[string]object{
		"client": {"client_id": "mislaid"}, "user": {"username": "mislaid"}, "application": {"name": "mislaid"}, "api": {"name": "mislaid"},
		"key-manager": {
			"name": "mislaid", "type": "oidc", "issuer": "https://mislaid.example", "endpoints": object{"jwks": "https://127.0.0.1:1"},
			"registration": false,
		},
		"identity-provider": {"name": "mislaid", "issuer": "https://mislaid.example", "client_id": "x", "client_secret": "y"},
	} {
		at := call("POST", pathOfKind(kind), body, 201).Header.Get("Location")
		call("POST", at+"/undelete", nil, 404)
		call("DELETE", at, nil, 204)
		for _, bin := range []string{"/admin/v1/bin", "/devportal/v1/bin"} {
			call("GET", bin, nil, 200)
			call("GET", bin+"?kind=role", nil, 400)
		}
		call("POST", at+"/undelete", nil, 200)
		call("DELETE", at+"?purge=true", nil, 204)

		bin := "/admin/v1/bin"
		if kind == "application" {
			bin = "/devportal/v1/bin"
		}
		call("DELETE", call("POST", pathOfKind(kind), body, 201).Header.Get("Location"), nil, 204)
		entry := text(call("GET", bin+"?search=mislaid", nil, 200).JSON["items"].([]any)[0].(object), "entry")
		call("DELETE", bin+"/"+entry, nil, 204)
		call("DELETE", bin+"/"+entry, nil, 404)
	}
}
