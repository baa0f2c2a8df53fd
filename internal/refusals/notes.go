package refusals

import "context"

// Notes holds what a handler has found out about its request, in case the request is refused.
type Notes struct {
	Client string // the ID of a client that the request's parameters do not name
	User   string // the name of an existing user; never what was typed, which may be a password
	Token  string // why the request's bearer token is not accepted
	// Err is the refusal. A handler sets it only if it answers by itself, with a page or a redirect.
	Err error
}

// NotesKey is the key under which a request's context has its *Notes.
type NotesKey struct{}

// NotesOf returns the notes of the request that ctx belongs to, or else notes that nobody reads. Only the
// goroutine of the request's handler may use them.
func NotesOf(ctx context.Context) *Notes {
	if notes, ok := ctx.Value(NotesKey{}).(*Notes); ok {
		return notes
	}
	return new(Notes)
}
