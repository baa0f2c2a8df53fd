package api

func (h *openAPISuite) checkSubscriptions() {
	call := func(method, path string, body any, status int) Response {
		h.t.Helper()
		return h.check(apiCall{method: method, path: path, body: body, auth: "Bearer " + h.node.AdminToken(), status: status})
	}
	const brief, wso2 = "?wait=gateways&timeout=10ms", "/api/am/devportal/v3/"
	h.checkAdmin("POST", "apis", object{"name": "books", "sandbox": true}, 201)
	app := call("POST", apps, object{"name": "Reader"}, 201).Field("id")

	request := object{"application": app, "api": "books", "key_type": "SANDBOX"}
	id := call("POST", subscriptions, request, 201).Field("id")
	call("POST", subscriptions, request, 200)
	call("POST", subscriptions, object{"application": app}, 400)
	call("GET", subscriptions+"?application="+app, nil, 200)
	call("GET", subscriptions, nil, 400)
	call("GET", subscriptions+"/"+id, nil, 200)
	call("GET", subscriptions+"/"+id+"/usage?by=day", nil, 200)
	call("GET", subscriptions+"/"+id+"/usage?by=week", nil, 400)
	call("GET", apps+"/"+app+"/open-api-usage", nil, 200)
	call("GET", apps+"/"+app+"/open-api-usage?by=week", nil, 400)
	call("DELETE", subscriptions+"/"+id+brief, nil, 200)
	call("GET", subscriptions+"/"+id, nil, 404)
	call("DELETE", subscriptions+"/"+id, nil, 404)

	one := "subscriptions/" + h.checkAdmin("POST", "subscriptions", request, 201).Field("id")
	h.checkAdmin("POST", "subscriptions", request, 409)
	h.checkAdmin("GET", "subscriptions?api=books", nil, 200)
	h.checkAdmin("GET", "subscriptions?state=asleep", nil, 400)
	h.checkAdmin("GET", one, nil, 200)
	h.checkAdmin("PATCH", one+brief, object{"state": "blocked"}, 200)
	h.checkAdmin("PATCH", one, object{"key_type": "some"}, 400)
	h.checkAdmin("POST", one+"/unblock", nil, 200)
	h.checkAdmin("POST", one+"/unblock", nil, 409)
	call("POST", subscriptions, object{"application": app, "api": "books"}, 200)
	h.checkAdmin("POST", one+"/approve"+brief, object{"key_type": "PRODUCTION"}, 200)
	h.checkAdmin("POST", one+"/approve", nil, 409)
	h.checkAdmin("DELETE", one, nil, 204)
	h.checkAdmin("DELETE", one, nil, 404)
	h.checkAdmin("GET", one, nil, 404)
	h.checkAdmin("POST", "subscriptions", object{"application": app, "api": "books", "state": "blocked"}, 201)
	h.checkAdmin("POST", one+"/unblock", nil, 204)

	call("GET", wso2+"apis?query=books", nil, 200)
	call("GET", wso2+"apis?limit=x", nil, 400)
	for _, path := range []string{"apis/books", "key-managers", "throttling-policies/application"} {
		call("GET", wso2+path, nil, 200)
	}
	for _, path := range []string{"apis", "apis/books", "search?query=books"} {
		call("GET", "/api/am/publisher/v4/"+path, nil, 200)
	}
	request = object{"applicationId": app, "apiId": "books"}
	one = wso2 + "subscriptions/" + call("POST", wso2+"subscriptions", request, 201).Field("subscriptionId")
	call("POST", wso2+"subscriptions", request, 409)
	call("GET", wso2+"subscriptions?applicationId="+app, nil, 200)
	call("GET", wso2+"subscriptions?applicationId=none", nil, 404)
	call("PUT", one, call("GET", one, nil, 200).JSON, 200)
	call("DELETE", one, nil, 200)
	call("GET", one, nil, 404)
	call("DELETE", one, nil, 404)

	keys := apps + "/" + app + "/keys"
	key := keys + "/" + call("POST", keys, keyRequest("resident", "PRODUCTION"), 201).Field("id")
	call("POST", key+"/revoke"+brief, nil, 200)
	call("POST", keys+"/none/revoke", nil, 404)
	call("POST", key+"/regenerate-secret"+brief, object{"leaked": true}, 200)
	call("DELETE", apps+"/"+app, nil, 204)
	h.checkAdmin("DELETE", "apis/books", nil, 204)
}
