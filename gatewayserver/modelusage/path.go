package modelusage

import (
	"regexp"
	"strings"
)

// Endpoint is the kind of a call to an API that serves models.
type Endpoint int

// The endpoints. A call to Other is charged only what its answer states.
const (
	Other       Endpoint = iota
	Completions          // with or without chat
	Responses
	Messages
	Embeddings
	TokenCount // it counts a prompt's tokens, and runs no model
	Stored     // it changes something stored, whose answer may repeat the usage of an earlier call
)

// IsRead reports whether calls to the endpoint run a model, in a format that ReadRequest knows.
func (e Endpoint) IsRead() bool { return e >= Completions && e <= Embeddings }

// endpoints has the ends of paths. The first that fits counts. They follow the libraries openai and anthropic.
var endpoints = []struct {
	end  *regexp.Regexp
	kind Endpoint
}{
	{endOfPath(`v\d+/messages`), Messages},
	{endOfPath(`threads/[^/]+/messages`), Stored},
	{endOfPath(`completions`), Completions},
	{endOfPath(`responses|responses/compact`), Responses},
	{endOfPath(`messages`), Messages},
	{endOfPath(`embeddings`), Embeddings},
	{endOfPath(`count_tokens|responses/input_tokens`), TokenCount},
	{endOfPath(`(completions|responses|runs|sessions)/[^/]+|cancel|archive`), Stored},
}

func endOfPath(pattern string) *regexp.Regexp { return regexp.MustCompile(`/(` + pattern + `)$`) }

// FindEndpoint returns the endpoint of a decoded path, by its last segments as a lenient server reads them.
func FindEndpoint(path string) Endpoint {
	const decisive = 3 // segments
	path = normalizePath(path)
	start := len(path)
	for range decisive {
		start = max(strings.LastIndexByte(path[:start], '/'), 0)
	}

	end := strings.ToLower(path[start:])
	for _, e := range endpoints {
		if e.end.MatchString(end) {
			return e.kind
		}
	}
	return Other
}

// normalizePath leaves out what a lenient server ignores: empty segments, parameters after a semicolon, and spaces around a segment.
func normalizePath(path string) string {
	var plain strings.Builder
	for segment := range strings.SplitSeq(path, "/") {
		segment, _, _ = strings.Cut(segment, ";")
		if segment = strings.TrimSpace(segment); segment != "" {
			plain.WriteString("/" + segment)
		}
	}
	return plain.String()
}

// modelPaths capture the model where the path chooses it. Some servers take a name with slashes.
var modelPaths = []*regexp.Regexp{
	// Azure and LiteLLM
	regexp.MustCompile(`(?is)/(?:deployments|engines)/(.+?)/(?:(?:chat|audio|images|messages|responses)/)?[^/]+$`),
	// Gemini and Vertex
	regexp.MustCompile(`(?is)/models/(.+):\w+$`),
	// Bedrock
	regexp.MustCompile(`(?is)/model/(.+)/(?:invoke|converse)[\w-]*$`),
}

// ReadPath takes the model from a decoded path that chooses one. The caller has written rest, while base is the same for all calls.
// Servers differ in whether the body's model then counts, so that becomes one of the Helpers.
func (r *Request) ReadPath(base, rest string) {
	// Only the last segment of base can announce a name that the caller chooses.
	base = normalizePath(base)
	path := base[max(strings.LastIndexByte(base, '/'), 0):] + normalizePath(rest)
	for _, form := range modelPaths {
		found := form.FindStringSubmatch(path)
		if found == nil {
			continue
		}

		if r.Model != "" {
			r.Helpers = append(r.Helpers, r.Model)
		}
		r.Model = found[1]
		if r.ModelProblem == noModel {
			r.ModelProblem = ""
		}
	}
}
