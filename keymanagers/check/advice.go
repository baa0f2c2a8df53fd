package check

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/wording"
	"github.com/keyraft/keyraft/keymanagers"
)

// patch is a merge patch of a key manager (RFC 7396).
type patch = map[string]any

// The flags with which the check can go further.
const (
	clientFlags     = `--client-id "$CLIENT_ID" --secret-file "$SECRET_FILE"`
	audienceFlag    = `--audience "$AUDIENCE"`
	scopeFlag       = `--scope "$SCOPE"`
	exactScopeFlags = "--scope openid " + scopeFlag
	userClientFlag  = `--user-client-id "$USER_CLIENT_ID"`
	tokenFlag       = `--access-token-file "$ACCESS_TOKEN_FILE"`
)

// command returns a command line for the caller's tenant. It quotes the words, but not the flags.
func (l *life) command(flags string, words ...string) string {
	line := "keyraft"
	if l.in.Tenant != state.GlobalTenant { // the default tenant
		words = append(words, "--tenant", l.in.Tenant)
	}
	for _, word := range words {
		line += " " + wording.ShellWord(word)
	}
	return strings.TrimSpace(line + " " + flags)
}

// checkAgain returns the command for this check, with flags in place of those of the same names.
func (l *life) checkAgain(flags string) string {
	words := []string{"key-manager", "check", l.draft.GetName()}
	repeat := func(flag string, values ...string) {
		if strings.Contains(flags, flag+" ") {
			return
		}
		for _, value := range values {
			words = append(words, flag, value)
		}
	}
	repeat("--scope", l.in.Scopes...)
	repeat("--audience", l.in.Audience...)
	for _, name := range slices.Sorted(maps.Keys(l.in.Settings)) {
		repeat("--set", name+"="+strings.Join(l.in.Settings[name], ","))
	}

	all := []string{flags}
	if l.in.ClientID != "" && !l.isForUsers && flags != clientFlags {
		all = slices.Insert(all, 0, "--client-id", wording.ShellWord(l.in.ClientID), `--secret-file "$SECRET_FILE"`)
	}
	switch {
	case strings.Contains(flags, "--sign-in"), strings.Contains(flags, tokenFlag):
	case l.ticket != nil:
		all = append(all, l.userFlags())
	case l.in.Token != "":
		all = append(all, l.fileFlags())
	}
	return l.command(strings.Join(without(all, ""), " "), words...)
}

// fileFlags returns the flags that give the check the same tokens again.
func (l *life) fileFlags() string {
	flags := tokenFlag
	if l.in.IDToken != "" {
		flags += ` --id-token-file "$ID_TOKEN_FILE"`
	}
	if l.in.RefreshToken != "" {
		flags += ` --refresh-token-file "$REFRESH_TOKEN_FILE"`
	}
	if id := l.userClientID(); id != "" {
		flags += " --user-client-id " + wording.ShellWord(id)
	}
	return flags
}

// userClientID returns the ID of the administrator's client for users, or "" if she has named none.
func (l *life) userClientID() string {
	switch {
	case l.ticket != nil && !l.ticket.isOurs:
		return l.ticket.client.ID
	case l.in.UserClientID == "" && l.isForUsers:
		return l.in.ClientID
	}
	return l.in.UserClientID
}

// userFlags returns the flags with which the check gets a user's tokens at this server.
func (l *life) userFlags() string {
	const secretFlag, redirectFlag = ` --user-secret-file "$USER_SECRET_FILE"`, ` --redirect-uri "$REDIRECT_URI"`
	id := l.userClientID()
	canRegister := l.isOurs || l.ticket != nil && l.ticket.isOurs
	switch {
	case l.draft.GetEndpoints().GetAuthorize() == "" || !keymanagers.Implements[keymanagers.CodeRedeemer](l.connector):
		return l.fileFlags()
	case id == "" && canRegister && l.offers(codeGrant):
		return "--sign-in"
	case id == "":
		return "--sign-in " + userClientFlag + secretFlag + redirectFlag
	case l.ticket != nil && l.ticket.client.Secret == "":
		return "--sign-in --user-client-id " + wording.ShellWord(id) + redirectFlag
	}
	return "--sign-in --user-client-id " + wording.ShellWord(id) + secretFlag + redirectFlag
}

// checkWithUser returns the command for this check with a user's fresh tokens.
func (l *life) checkWithUser() string { return l.checkAgain(l.userFlags()) }

// updateCommand returns the command that saves a patch. flags are appended as they are.
func (l *life) updateCommand(change patch, flags string) string {
	words := []string{"key-manager", "update", l.draft.GetName()}
	for _, field := range slices.Sorted(maps.Keys(change)) {
		if settings, ok := change[field].(patch); ok && field == "connection" {
			for _, name := range slices.Sorted(maps.Keys(settings)) {
				words = append(words, "--connection", fmt.Sprint(name, "=", settings[name]))
			}
			continue
		}

		value := toJSON(change[field])
		needsJSON := func(item string) bool {
			return !wording.IsShellWord(item) || strings.Contains(item, ",") || item == "null"
		}
		if list, ok := change[field].([]string); ok && len(list) > 0 && !slices.ContainsFunc(list, needsJSON) {
			value = strings.Join(list, ",")
		}
		words = append(words, "--set", field+"="+value)
	}

	if change["issuer"] != nil || change["endpoints"] != nil || strings.Contains(flags, "endpoints=") {
		for _, s := range l.draft.GetConnection() { // a stored secret does not follow to another address
			if len(s.GetSealed()) > 0 {
				flags += " --connection " + s.GetName() + `="$` + strings.ToUpper(s.GetName()) + `"`
			}
		}
	}
	return l.command(strings.TrimSpace(flags), words...)
}

// setEndpointCommand returns the command that sets an endpoint which only the administrator knows, to the variable URL.
func (l *life) setEndpointCommand(name string, change patch) string {
	return l.updateCommand(change, `--set "endpoints={\"`+name+`\":\"$URL\"}"`)
}

// addCommands gives a command to each finding that names a change of the key manager.
func (l *life) addCommands() {
	for i, f := range *l.out {
		if f.Settings != nil {
			f.change = f.Settings
		}
		if f.change != nil {
			(*l.out)[i].Command = l.updateCommand(f.change, "")
		}
	}
}

// tryChange changes how the draft reads tokens. If that can be saved, makes works true, and shuts out no machine that has passed,
// it keeps the change for takeProposal. Otherwise it undoes it.
func (l *life) tryChange(ctx context.Context, change patch, works func() bool) bool {
	before := l.draft
	m := proto.CloneOf(before)
	lists := map[string]*[]string{
		"user_claims": &m.UserClaims, "user_marks": &m.UserMarks, "access_token_marks": &m.AccessTokenMarks,
		"default_audience": &m.DefaultAudience,
	}
	for field, value := range change {
		switch field {
		case "self_validate_jwt":
			m.Introspect = !value.(bool)
		case "subject_claim":
			m.SubjectClaim = value.(string)
		case "fixed_token_lifetime":
			m.FixedTokenLifetime = value.(int64)
		default:
			*lists[field] = value.([]string)
		}
	}

	l.draft = m
	admitsMachine := func() bool { return l.passed == nil || l.judgeCall(ctx, l.machine.token, *l.passed).Accepted }
	if l.r.CheckReading(m) != nil || !works() || !admitsMachine() {
		l.draft = before
		return false
	}

	l.keep(change)
	return true
}

// keep remembers a change of the draft for takeProposal.
func (l *life) keep(change patch) {
	if l.proposal == nil && len(change) > 0 {
		l.proposal = patch{}
	}
	maps.Copy(l.proposal, change)
}

// takeProposal returns the changes since its last call, or nil.
func (l *life) takeProposal() (change patch) {
	change, l.proposal = l.proposal, nil
	return change
}

func adviceToSave(patch map[string]any) string {
	return "save the proposed settings, with which it has worked: " + describePatch("", patch)
}

// describePatch writes a merge patch as a list of field=value.
func describePatch(prefix string, patch map[string]any) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(patch)) {
		if inner, ok := patch[name].(map[string]any); ok {
			parts = append(parts, describePatch(prefix+name+".", inner))
		} else {
			parts = append(parts, prefix+name+"="+toJSON(patch[name]))
		}
	}
	return strings.Join(parts, ", ")
}
