package apisix

import (
	"regexp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/routes"
)

var (
	// prefixForm splits an expanded pattern that asks only for a path or its beginning into its anchor and that text.
	prefixForm = regexp.MustCompile("^(" + routes.Start + "?)([[:print:]]*)" +
		routes.End + "?[" + routes.AnyRest + routes.SomeRest + "]?" + routes.End + "?$")
	capture = regexp.MustCompile(`\$(\d+)|\$\{(\d+)\}`)
)

// readRewrite reads what proxy-rewrite does to the path and to Host. Whatever else decides where a request arrives is a problem.
func (f *file) readRewrite(p *plugin) {
	uri, pairs := p.config.Text("uri"), f.Texts(p.config, "regex_uri")
	p.host = p.config.Text("host")

	switch {
	case routes.IsFixedPath(uri):
		p.rewrite = func(string) string { return uri }
	case uri == "" && len(pairs) > 0:
		p.rewrite = compileRewrite(pairs)
	}

	if p.rewrite == nil && (uri != "" || len(pairs) > 0) {
		p.problem = "proxy-rewrite does more than replace a prefix or the whole path"
	}
	if p.config.Text("method")+p.config.Text("scheme") != "" {
		p.problem = "proxy-rewrite changes the method or the scheme"
	}
}

// substitution is a pair of regex_uri.
type substitution struct {
	pattern     *regexp.Regexp
	prefixes    []string // one of which begins each match
	isAnchored  bool
	replacement string
}

// compileRewrite returns what regex_uri does to a path, or nil unless its patterns ask only for a path or its beginning.
func compileRewrite(pairs []string) func(string) string {
	var all []substitution
	for pair := range slices.Chunk(pairs, 2) {
		s, isSimple := compileSubstitution(pair)
		if !isSimple {
			return nil
		}
		all = append(all, s)
	}

	return func(path string) string {
		for _, s := range all {
			if target, isDecided := s.apply(path); isDecided {
				return target
			}
		}
		return path
	}
}

func compileSubstitution(pair []string) (s substitution, isSimple bool) {
	if len(pair) != 2 || !routes.IsFixedPath("/"+capture.ReplaceAllString(pair[1], "")) {
		return s, false
	}
	pattern, err := regexp.Compile(pair[0])
	if err != nil {
		return s, false
	}

	s = substitution{pattern: pattern, isAnchored: true, replacement: capture.ReplaceAllString(pair[1], "$${${1}${2}}")}
	for _, text := range routes.Expand(pair[0]) {
		parts := prefixForm.FindStringSubmatch(strings.ReplaceAll(text, routes.AnyChar, "."))
		if parts == nil {
			return s, false
		}
		s.isAnchored = s.isAnchored && parts[1] != ""
		s.prefixes = append(s.prefixes, parts[2])
	}
	return s, len(s.prefixes) > 0
}

// apply returns the new path, or "" if it differs among the paths of a shape. isDecided is false if the pattern matches none of them.
func (s substitution) apply(path string) (target string, isDecided bool) {
	found := s.pattern.FindStringSubmatchIndex(path)
	if known := routes.IndexMark(path); known >= 0 {
		mayMatchLater := !s.isAnchored && (found == nil || found[0] > 0)
		if mayMatchLater || slices.ContainsFunc(s.prefixes, func(prefix string) bool { return extends(prefix, path[:known]) }) {
			return "", true
		}
	}
	if found == nil {
		return "", false
	}

	target = path[:found[0]] + string(s.pattern.ExpandString(nil, s.replacement, path, found)) + path[found[1]:]
	if !strings.HasPrefix(target, "/") {
		return "", true
	}
	return target, true
}

// extends reports whether a pattern's prefix goes on beyond the known part of a path. A dot in it may stand for any character.
func extends(prefix, known string) bool {
	if len(prefix) <= len(known) {
		return false
	}
	for i := range len(known) {
		if prefix[i] != known[i] && prefix[i] != '.' {
			return false
		}
	}
	return true
}
