package apply

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/sdk/admin"
)

var lossReasons = map[string]string{
	"api_deleted":          "the API is gone",
	"api_sunset":           "the API ends at its sunset",
	"api_disabled":         "the API is disabled",
	"key_manager_disabled": "its key manager is disabled",
	"key_manager_refused":  "the API no longer accepts its key manager",
	"api_keys_refused":     "the API no longer accepts API keys",
	"tokens_refused":       "the API no longer accepts access tokens",
	"no_sandbox":           "the API has no sandbox; give it one with 'sandbox: true' or --sandbox",
	"not_subscribed":       "it has no subscription that covers its keys",
	"subscription_blocked": "it is blocked",
	"audience_needed":      "its token requests must now name the audience ",
	"audience_changed":     "its tokens must now have the audience ",
	"audience_restricted":  "it now needs a subscription to get tokens for ",
	"scope_needed":         "its tokens need another scope for ",
	"operation_refused":    "it can no longer call ",
	"caller_deleted":       "it is deleted, or its key is",
	"caller_disabled":      "it is disabled",
	"limit_lowered":        "its plan has a lower limit",
	"path_taken":           "takes its paths below ",
	"host_taken":           "the API shares its context with another, and no longer answers on every host that it did",
	"api_changed":          "a setting of the API changes: ",
	"key_manager_changed":  "a setting of its key manager changes: ",
	"caller_changed":       "a setting of its own changes: ",
	"tenant_changed":       "a setting of the tenant changes: ",
}

// obstacles has the reasons that read otherwise than in lossReasons if a caller cannot move to a new version.
var obstacles = map[string]string{
	"not_subscribed":      "it has no subscription there that covers its keys; add one with 'keyraft subscription create'",
	"key_for_other_apis":  "an API key of it names only other APIs; subscribe it there, or make a new key",
	"key_manager_refused": "that does not accept its key manager",
	"api_keys_refused":    "that accepts no API keys",
	"tokens_refused":      "that accepts no access tokens",
	"operation_refused":   "it may not call ",
}

// DescribeAccess returns a line for each caller that loses or gains an API, and then for each thing that needs a yes, without control
// characters. The zero value has none.
func DescribeAccess(changes admin.AccessChanges) (lines []string) {
	for _, e := range changes.Loses.Items {
		lines = append(lines, describeLoss(e))
	}
	lines = appendRest(lines, changes.Loses, "lose")
	for _, e := range changes.Gains.Items {
		line := nameCaller(e) + " gains access to " + nameAPI(e)
		if e.Operation != "" {
			line += ": it can now call " + formatPath(e.Operation)
		} else if e.Audience != "" {
			line += ": it gets tokens for " + formatPath(e.Audience) + " without a subscription"
		}
		lines = append(lines, line)
	}
	lines = appendRest(lines, changes.Gains, "gain")

	for _, e := range changes.ClearedDefaults.Items {
		lines = append(lines, "the default audience "+formatPath(e.Audience)+" of "+nameCaller(e)+" is cleared")
	}
	if rest := changes.ClearedDefaults.Count - len(changes.ClearedDefaults.Items); rest > 0 {
		lines = append(lines, fmt.Sprintf("further default audiences that are cleared: %d", rest))
	}

	for _, e := range changes.CannotMove.Items {
		reason := formatPath(cmp.Or(obstacles[e.Reason], lossReasons[e.Reason], e.Reason) + e.Operation)
		lines = append(lines, fmt.Sprintf("%s cannot move from %s to %s: %s", nameCaller(e), nameAPI(e), formatValue(e.OtherAPI), reason))
	}
	if rest := changes.CannotMove.Count - len(changes.CannotMove.Items); rest > 0 {
		lines = append(lines, fmt.Sprintf("further callers that cannot move: %d", rest))
	}

	if changes.Incomplete {
		lines = append(lines, "there are too many callers to compare them all, so more may lose or gain access")
	}

	for _, c := range changes.Confirmations {
		lines = append(lines, "needs a yes: "+strings.ReplaceAll(formatPath(c.Detail), `\"`, `"`))
	}
	return lines
}

// addOptions adds to the path of a step's write the parameters that stand for a yes to what the dry run has listed about its object.
func (p *Plan) addOptions(path string, s *Step) string {
	for _, c := range p.AccessChanges.Confirmations {
		isOfKind := strings.EqualFold(strings.ReplaceAll(c.Kind, "-", ""), s.kind.name)
		if c.Option == "" || !isOfKind || c.Name != s.name || cmp.Or(c.Tenant, p.ExistingTenant()) != s.tenant {
			continue
		}
		if strings.Contains(path, "?") {
			path += "&" + c.Option + "=true"
		} else {
			path += "?" + c.Option + "=true"
		}
	}
	return path
}

func describeLoss(e admin.AccessChange) string {
	verb := "loses"
	if e.Setting != "" || slices.Contains([]string{"limit_lowered", "scope_needed", "path_taken", "host_taken"}, e.Reason) {
		verb = "may lose"
	}
	where := nameAPI(e)
	if e.KeyType != "" {
		where += " with its " + formatPath(strings.ToLower(e.KeyType)) + " keys"
	}

	reason := formatPath(cmp.Or(lossReasons[e.Reason], e.Reason) + e.Operation + e.Audience + e.Setting)
	if e.OtherAPI != "" {
		reason = "the API " + formatValue(e.OtherAPI) + " " + reason
	}
	return fmt.Sprintf("%s %s access to %s: %s", nameCaller(e), verb, where, reason)
}

func appendRest(lines []string, list admin.AccessChangeList, verb string) []string {
	switch rest := list.Count - len(list.Items); {
	case rest == 1:
		return append(lines, "1 caller that is not listed "+verb+"s access")
	case rest > 1:
		return append(lines, fmt.Sprintf("%d callers that are not listed %s access", rest, verb))
	}
	return lines
}

func nameCaller(e admin.AccessChange) string {
	switch {
	case e.Anonymous != nil && *e.Anonymous:
		return "anybody without a credential"
	case e.Application != "":
		return "application " + formatValue(e.ApplicationName) + " (" + formatPath(e.Application) + ")"
	case e.ClientID == "" && e.KeyManager == "":
		return "the tenant"
	case e.ClientID == "":
		return "any other client of " + formatValue(e.KeyManager)
	case e.KeyManager != residentManager:
		return "client " + formatValue(e.ClientID) + " at " + formatValue(e.KeyManager)
	}
	return "client " + formatValue(e.ClientID)
}

func nameAPI(e admin.AccessChange) string {
	if e.Tenant != "" {
		return formatValue(e.API) + " in the tenant " + formatValue(e.Tenant)
	}
	return formatValue(e.API)
}
