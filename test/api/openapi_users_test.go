package api

import (
	"github.com/stretchr/testify/assert"
)

func (h *openAPISuite) checkUsers() {
	alice := map[string]any{
		"username": "Alice", "password": "a long phrase of mine", "email": "alice@example.com", "roles": []string{"staff"},
		"claims": map[string]any{"department": "sales"},
	}

	key := []string{"Idempotency-Key", "users-1"}
	user := h.checkAdmin("POST", "users", alice, 201, key...)
	assert.NotContains(h.t, user.Body, "long phrase", "the answer holds the password")
	assert.NotContains(h.t, user.Body, "argon2", "the answer holds the password")
	id := user.Field("id")
	if again := h.checkAdmin("POST", "users", alice, 201, key...); again.Field("id") != id {
		h.t.Errorf("a repeated call made the user %s, the first one %s", again.Field("id"), id)
	}

	h.checkAdmin("POST", "users", map[string]any{"username": "other"}, 422, key...)
	h.checkAdmin("POST", "users", map[string]any{"username": "ＡＬＩＣＥ"}, 409)
	h.checkAdmin("POST", "users", map[string]any{"username": "bob", "password": "short"}, 400)
	h.checkAdmin("POST", "users", map[string]any{"username": "bob", "id": "x"}, 400)
	h.checkAdmin("POST", "users", "username=x", 415)
	h.checkAdmin("POST", "users", map[string]any{"username": "bob"}, 201)

	const old = "$sha256$cTh2SjBzVHpLcDJnTjV5WHcxYUJjQT09$lhZ/pupNZrvEHtPGEBXpEhA3zyVGGJczqhQAnS9Lmpk"
	moved := h.checkAdmin("POST", "users", map[string]any{"username": "moved", "password_hash": old}, 201)
	assert.NotContains(h.t, moved.Body, "lhZ")
	assert.Contains(h.t, moved.Body, `"old_password_hash":true`)
	h.checkAdmin("POST", "users", map[string]any{"username": "weak", "password_hash": "$md5$x$x"}, 400)
	h.checkAdmin("GET", "users?old_password_hash=true", nil, 200)
	h.checkAdmin("GET", "users?old_password_hash=perhaps", nil, 400)

	page := h.checkAdmin("GET", "users?limit=1", nil, 200)
	h.checkAdmin("GET", "users?limit=1&cursor="+page.Field("next_cursor"), nil, 200)
	h.checkAdmin("GET", "users?username=ALICE", nil, 200)
	h.checkAdmin("GET", "users?cursor=forged", nil, 400)
	h.checkAdmin("GET", "users/nobody", nil, 404)

	one := h.checkAdmin("GET", "users/"+id, nil, 200)
	tag := one.Header.Get("ETag")
	h.checkAdmin("PUT", "users/"+id, map[string]any{"username": "alice", "name": "Alice"}, 200, "If-Match", tag)
	h.checkAdmin("PUT", "users/"+id, map[string]any{"username": "alice"}, 412, "If-Match", tag)
	h.checkAdmin("PATCH", "users/"+id, map[string]any{"locale": "de", "name": nil}, 200)
	h.checkAdmin("PATCH", "users/"+id, map[string]any{"username": "a b"}, 400)

	h.checkAdmin("POST", "users/"+id+"/password", map[string]any{"password": "another phrase of mine"}, 200)
	h.checkAdmin("POST", "users/"+id+"/password", map[string]any{"password": "password123"}, 400)

	h.checkAdmin("DELETE", "users/"+id+"/lockout", nil, 204)
	h.checkAdmin("DELETE", "lockouts/alice", nil, 204)
	h.checkAdmin("DELETE", "lockouts/nobody-of-this-name", nil, 404)
	h.checkAdmin("DELETE", "users/"+id+"/logins", nil, 204)

	h.checkAdmin("DELETE", "users/nobody", nil, 404)
	h.checkAdmin("DELETE", "users/"+id, nil, 204)
}
