package apiimport

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

var (
	encodedSlash = lazyregexp.New(`(?i)%(25)?2F`)
	// encodedInPath matches an encoded slash in a path that a text quotes, but not in a query.
	encodedInPath = lazyregexp.New(`(?i)(^|\s)[^\s?]*/[^\s?]*%(25)?2F`)
	encodedPath   = lazyregexp.New(`(?i)encoded (full )?path|slash(es)?\b[^.]{0,60}\b(encod|escap)`)
)

// FindEncodedSlashes returns a note at the first operation whose path seems to take a value with a slash, or nil. Gateways refuse such
// a value unless the API has encoded_slashes, which only somebody who knows the backend can set.
func (r *Result) FindEncodedSlashes() *Note {
	side := newSideReader(r.source)
	for _, o := range r.sourceOperations {
		if !strings.Contains(o.path, "{") || strings.HasSuffix(o.path, "/*") {
			continue
		}

		o.at.reader, o.item.reader = side, side
		at := o.at.follow()
		if encodedInPath.MatchString(at.find("description").prose(MaxDescription)) ||
			slices.ContainsFunc(slices.Concat(at.find("parameters").list(), o.item.find("parameters").list()), takesSlash) {
			return &Note{Line: o.at.line, Place: o.at.where(), Detail: "a value in this path seems to hold a slash as %2F, which gateways " +
				"refuse; if the backend splits a path before it decodes it, set encoded_slashes in the API"}
		}
	}
	return nil
}

// takesSlash reports whether a parameter is in the path, and has a slash by its description or its examples.
func takesSlash(parameter value) bool {
	parameter = parameter.follow()
	if parameter.find("in").prose(maxName) != "path" {
		return false
	}

	for _, at := range []value{parameter, parameter.find("schema").follow()} {
		if text := at.find("description").prose(maxText); encodedSlash.MatchString(text) || encodedPath.MatchString(text) {
			return true
		}

		samples := slices.Concat(at.find("enum").list(), at.find("examples").list())
		samples = append(samples, at.find("example"), at.find("x-example"), at.find("default"))
		if examples := at.find("examples"); examples.isObject() {
			for _, example := range examples.members() {
				samples = append(samples, example.follow().find("value"))
			}
		}
		for _, sample := range samples {
			if text := sample.prose(maxText); strings.Contains(text, "/") || encodedSlash.MatchString(text) {
				return true
			}
		}
	}
	return false
}

// list is items for a value that may be anything.
func (v value) list() []value {
	if !v.isList() {
		return nil
	}
	return v.items()
}
