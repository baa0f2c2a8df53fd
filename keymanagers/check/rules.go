package check

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/keymanagers"
)

// proposeRule gives m a rule for its opaque tokens that fits those of no other key manager. second is another token, or "". If there
// is no such rule, it sets l.rivalAdvice.
func (l *life) proposeRule(m *state.KeyManager, change patch, token, second string) bool {
	wide := patternOf(token, second)
	for _, pattern := range l.listPatterns(wide, token) {
		trial := proto.CloneOf(m)
		addRule(trial, patch{}, keymanagers.HandlingCustom, pattern)
		if regexp.MustCompile(keymanagers.AnchorPattern(pattern)).MatchString(token) && l.r.CheckHandling(l.v, nil, trial) == nil {
			addRule(m, change, keymanagers.HandlingCustom, pattern)
			return true
		}
	}

	trial := proto.CloneOf(m)
	addRule(trial, patch{}, keymanagers.HandlingCustom, wide)
	if err := l.r.CheckHandling(l.v, nil, trial); err != nil {
		l.rivalAdvice = l.adviseOnRival(prefixOf(wide), err)
	}
	return false
}

// listPatterns returns wide, and then narrower patterns for the token: by its length, and without the prefixes of other key managers.
func (l *life) listPatterns(wide, token string) []string {
	patterns := []string{wide}
	if open, ok := strings.CutSuffix(wide, "+"); ok {
		rest := len(token) - len(prefixOf(wide))
		least, most := max(1, rest-lengthMargin), rest+2*lengthMargin // a counter in the token may grow
		patterns = append(patterns,
			fmt.Sprintf("%s{%d,}", open, least), fmt.Sprintf("%s{1,%d}", open, most), fmt.Sprintf("%s{%d,%d}", open, least, most))
	}

	for _, rival := range l.v.KeyManagersBeside(l.draft) {
		for _, rule := range rival.GetTokenHandling() {
			prefix := rule.GetValue()
			if rule.GetKind() == keymanagers.HandlingCustom {
				prefix = prefixOf(prefix)
			}
			if narrow := excludePrefix(wide, prefix); narrow != wide {
				patterns = append(patterns, narrow)
			}
		}
	}
	return patterns
}

// adviseOnRival says how to make room for the tokens with this prefix, which may be "". overlap is the refusal of their rule.
func (l *life) adviseOnRival(prefix string, overlap error) Finding {
	for _, other := range l.v.KeyManagersBeside(l.draft) {
		rival := proto.CloneOf(other)
		for _, rule := range rival.GetTokenHandling() {
			rule.Value = excludePrefix(rule.GetValue(), prefix)
		}
		if rival.GetTenant() != l.in.Tenant || proto.Equal(rival, other) || l.r.CheckHandling(l.v, nil, rival) != nil {
			continue
		}

		return Finding{
			Fix:     fmt.Sprintf("let the rule of %s leave out the tokens that begin with %s, and check again", rival.GetName(), prefix),
			Command: l.command("", "key-manager", "update", rival.GetName(), "--set", "token_handling="+toJSON(listRules(rival))),
		}
	}
	return Finding{Fix: fmt.Sprintf("let one of the servers issue JWTs, or tokens with a prefix or another length: %v", overlap)}
}

// prefixOf returns the text with which every match of a pattern begins.
func prefixOf(pattern string) string {
	compiled, err := regexp.Compile(pattern)
	if err != nil {
		return ""
	}
	prefix, _ := compiled.LiteralPrefix()
	return prefix
}

// excludePrefix returns a pattern of the form countedRule without the tokens that begin with prefix. It returns any other as it is.
// RE2 cannot look ahead, so there is one alternative for each place at which a token can first differ.
func excludePrefix(pattern, prefix string) string {
	parts := countedRule.FindStringSubmatch(pattern)
	if parts == nil || prefix == "" {
		return pattern
	}
	least, _ := strconv.Atoi(parts[2]) // countedRule has matched digits
	most, _ := strconv.Atoi(cmp.Or(parts[3], parts[2]))
	if least < len(prefix) {
		return pattern
	}

	var ways []string
	for i := range len(prefix) {
		same, differs := regexp.QuoteMeta(prefix[:i]), regexp.QuoteMeta(prefix[i:i+1])
		ways = append(ways, fmt.Sprintf("%s[^%s]%s{%d,%d}", same, differs, parts[1], least-i-1, most-i-1))
	}
	return strings.Join(ways, "|")
}

// addRule appends a token_handling rule to m. A patch replaces a list, so it gets all rules.
func addRule(m *state.KeyManager, patch map[string]any, kind, value string) {
	rule := &state.TokenHandling{Order: 1, Kind: kind, Value: value}
	if n := len(m.GetTokenHandling()); n > 0 {
		rule.Order = m.GetTokenHandling()[n-1].GetOrder() + 1
	}
	m.TokenHandling = append(m.TokenHandling, rule)
	patch["token_handling"] = listRules(m)
}

// listRules returns m's token_handling as it is written in a patch.
func listRules(m *state.KeyManager) (rules []map[string]any) {
	for _, h := range m.GetTokenHandling() {
		rules = append(rules, map[string]any{"order": h.GetOrder(), "kind": h.GetKind(), "value": h.GetValue()})
	}
	return rules
}

// secondToken returns another token like s, to see what they have in common, or "".
func (l *life) secondToken(ctx context.Context, s sample) string {
	if s.token != l.token.AccessToken.Reveal() {
		return ""
	}
	token, err := l.issue(ctx, l.asked)
	if err == nil {
		l.discard(ctx, token)
	}
	return token.AccessToken.Reveal()
}

var (
	tokenPrefix = lazyregexp.New(`^(?:[A-Za-z]{1,12}[_.:-]){1,3}`)
	countedRule = lazyregexp.New(`^(\[[^]]+\])\{(\d+)(?:,(\d+))?\}$`) // such as [0-9a-f]{40}
	uuidToken   = lazyregexp.New(keymanagers.AnchorPattern(uuidPattern))
)

const (
	uuidPattern  = `[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`
	anyCharacter = `[A-Za-z0-9._~+/=-]`
	lengthMargin = 4 // by how many characters other tokens may be shorter or longer than the samples
)

// patternOf returns a pattern for a server's opaque tokens, from one sample and an optional second one. It allows
// every character of a token that is not hexadecimal, because two samples do not show the whole alphabet.
func patternOf(token, second string) string {
	if uuidToken.MatchString(token) {
		return uuidPattern
	}
	prefix := tokenPrefix.FindString(token)
	if second == "" || second == token || !strings.HasPrefix(second, prefix) { // it may be chance
		prefix = ""
	}
	rest, other := token[len(prefix):], cmp.Or(second, token)[len(prefix):]
	class := anyCharacter
	if strings.Trim(rest+other, "0123456789abcdef") == "" {
		class = `[0-9a-f]`
	}
	switch {
	case prefix != "":
		return regexp.QuoteMeta(prefix) + class + "+"
	case len(rest) == len(other):
		return fmt.Sprintf("%s{%d}", class, len(rest))
	}
	return fmt.Sprintf("%s{%d,%d}", class, max(1, min(len(rest), len(other))-lengthMargin), max(len(rest), len(other))+lengthMargin)
}
