package api

// checkOwnerships covers the endpoints for the records of "keyraft apply", and the ETag of the registration
// policy, which that command needs.
func (h *openAPISuite) checkOwnerships() {
	const path = "ownerships"
	one := path + "/" + encodePathID("Role/clerk")
	record := jsonObject{"name": "Role/clerk", "owner": "platform", "object_created_at": 1_700_000_000, "marks": []string{"a"}}
	h.checkAdmin("POST", path, record, 201)
	h.checkAdmin("POST", path, record, 409)
	h.checkAdmin("POST", path, jsonObject{"name": "clerk", "owner": "platform"}, 400)
	h.checkAdmin("POST", path, jsonObject{"name": "Role/other"}, 400)
	h.checkAdmin("GET", path+"?limit=1", nil, 200)
	h.checkAdmin("GET", path+"?limit=x", nil, 400)
	tag := h.checkAdmin("GET", one, nil, 200).Header.Get("ETag")
	h.checkAdmin("PATCH", one, jsonObject{"owner": "shop"}, 200, "If-Match", tag)
	h.checkAdmin("PATCH", one, jsonObject{"owner": "platform"}, 412, "If-Match", tag)
	h.checkAdmin("DELETE", one, nil, 204)
	h.checkAdmin("DELETE", one, nil, 404)
	h.checkAdmin("GET", one, nil, 404)

	policy := h.checkAdmin("GET", "registration-policy", nil, 200)
	h.checkAdmin("PUT", "registration-policy", policy.JSON, 200, "If-Match", policy.Header.Get("ETag"))
	h.checkAdmin("PUT", "registration-policy", policy.JSON, 412, "If-Match", policy.Header.Get("ETag"))
}
