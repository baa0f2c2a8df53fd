package pages

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
)

// While a browser is at a provider, cookies hold the state of that login or logout. Each has its own, so that tabs do not disturb
// each other.
const (
	statePartSize = 3800 // bytes in one cookie; a browser's limit of 4,096 includes the name
	maxStateParts = 2
	// maxStates limits the bytes of all states in a browser, because each request has them in its headers.
	maxStates = maxStateParts * statePartSize
	// maxCopiedState is the size up to which a response can set a state twice, within the 4 KiB of headers that nginx accepts.
	maxCopiedState = 1400
)

var errLongRequest = oauth.InvalidRequest.With("the request of the application is too long for a login at a provider; it must ask for less").
	ShownAs("refusal.provider_long_request")

// stateCookie returns the name of the cookie with one part of the state that id identifies.
func stateCookie(id string, part int) string {
	sum := sha256.Sum256([]byte(id))
	return stateCookiePrefix + hex.EncodeToString(sum[:6]) + strconv.Itoa(part)
}

// sharedStateCookie returns the name under which a node of feature level 2 keeps a state. It has three for all logins.
func sharedStateCookie(id string) string {
	id = "_" + id
	return stateCookiePrefix + string('0'+id[len(id)-1]%3)
}

// keepState has the browser keep the state of a login or logout at a provider.
func (x *pageRequest) keepState(to *federation.Redirect) error {
	if len(to.Sealed) > maxStates {
		return errLongRequest
	}
	x.dropOldStates(maxStates - len(to.Sealed))

	if mayReturnToOlderNode := x.view.Counters().Level < 3; mayReturnToOlderNode && len(to.Sealed) <= statePartSize {
		x.setCookie(sharedStateCookie(to.ID), to.Sealed)
		if len(to.Sealed) > maxCopiedState {
			return nil
		}
	}
	for i, part := range slices.Collect(slices.Chunk([]byte(to.Sealed), statePartSize)) {
		x.setCookie(stateCookie(to.ID, i), string(part))
	}
	return nil
}

// dropOldStates keeps the latest states that fit into room bytes. Browsers list their cookies from the oldest on (RFC 6265 §5.4).
func (x *pageRequest) dropOldStates(room int) {
	for _, name := range slices.Backward(x.cookiesWithPrefix(stateCookiePrefix)) {
		if room -= len(x.readCookie(name)); room < 0 {
			x.setCookie(name, "")
		}
	}
}

// readState returns the state that id identifies, or else one that does not open with this id.
func (x *pageRequest) readState(id string) string {
	var state strings.Builder
	for part := range maxStateParts {
		state.WriteString(x.readCookie(stateCookie(id, part)))
	}
	if state.Len() == 0 {
		return x.readCookie(sharedStateCookie(id))
	}
	return state.String()
}

// forgetState deletes a state that has been used.
func (x *pageRequest) forgetState(id string) {
	if shared := sharedStateCookie(id); x.readCookie(shared) == x.readState(id) {
		x.setCookie(shared, "")
	}
	for part := range maxStateParts {
		if name := stateCookie(id, part); x.readCookie(name) != "" {
			x.setCookie(name, "")
		}
	}
}
