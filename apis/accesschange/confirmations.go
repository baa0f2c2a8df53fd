package accesschange

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// Confirmation is an effect of the writes that goes beyond what they name, and so needs a yes (ADR 42).
type Confirmation struct {
	Effect string `json:"effect"`
	Reason string `json:"reason"`
	Tenant string `json:"tenant,omitempty"` // unless it is the reader's
	Kind   string `json:"kind,omitempty"`   // of the record concerned
	Name   string `json:"name,omitempty"`   // "" stands for those that the reader may not see, or that are too many
	Title  string `json:"title,omitempty"`  // of an API, or a client's name
	About  string `json:"about,omitempty"`  // such as an operation, a setting or another API
	Count  int    `json:"count,omitempty"`  // of the callers, accounts or records
	Option string `json:"option,omitempty"` // the query parameter without which the real write is refused
	Detail string `json:"detail"`           // all this in a sentence
}

// The kinds of records, beside those of the bin.
const (
	kindIssuer  = "trusted-issuer"
	kindScope   = "scope"
	kindTenant  = "tenant"
	kindWebhook = "webhook"
)

// The reasons for a confirmation that only a handler knows. It tells Writes.Confirm.
const (
	CutsOffAccounts = "cuts_off_accounts"
	DiscardsDraft   = "discards_draft"
	InBin           = "in_bin"
	Pruned          = "pruned"
)

// The reasons that follow from the states.
const (
	callersLose      = "callers_lose"
	tooManyCallers   = "too_many_callers"
	tokensEnd        = "tokens_end"
	issuerTokensEnd  = "issuer_tokens_end"
	issuerIsManaged  = "issuer_is_managed"
	hopsEnd          = "hops_end"
	secretEnds       = "secret_ends"
	rolesByNameEnd   = "roles_by_name_end"
	callersGain      = "callers_gain"
	apiOpens         = "api_opens"
	operationOpens   = "operation_opens"
	operationIsBared = "operation_public"
	backendWidens    = "backend_widens"
	pathOpens        = "path_opens"
	pathOpensLater   = "path_opens_later"
	scopeOpens       = "scope_opens"
	signUpOpens      = "sign_up_opens"
	purged           = "purged"
	purgedForRoom    = "purged_for_room"
)

const (
	loss        = "loss"
	opening     = "opening"
	destruction = "destruction"
)

// meanings has the effect and the sentence of each reason.
var meanings = map[string]struct{ effect, detail string }{
	callersLose:     {loss, "callers that lose calls at {record}: {count}"},
	tooManyCallers:  {loss, "there are too many callers to tell who loses or gains an API"},
	tokensEnd:       {loss, "the access tokens of {record} end before their time, and a caller may fail until it asks for a new one"},
	issuerTokensEnd: {loss, "the tokens that were issued for the JWTs of {record} end; clients that use it: {about}"},
	issuerIsManaged: {loss, "the JWTs of {record} must now also pass the key manager {about}, so its clients may get no more tokens"},
	hopsEnd:         {loss, "{record} loses these hops: {about}"},
	secretEnds:      {loss, "the previous secret still works for {record} and may be in use, and a new one ends it at once"},
	rolesByNameEnd:  {loss, "this ends roles_by_name at {record}, so users may lose roles; 'roles_by_name: true' keeps it"},
	CutsOffAccounts: {effect: loss},

	callersGain:      {opening, "callers that gain calls at {record}, which nobody has granted them: {count}"},
	apiOpens:         {opening, "{record} then needs no subscription"},
	operationOpens:   {opening, "{about} is closed at {record}, and opens"},
	operationIsBared: {opening, "anybody can then call {about} at {record} without a credential"},
	backendWidens:    {opening, "{record} then reaches more of its backend: all below {about}"},
	pathOpens:        {opening, "{record} gets requests that the API {about} has guarded"},
	pathOpensLater:   {opening, "{record} gets the requests of the API {about} once that leaves the bin, in 30 days at the latest"},
	scopeOpens:       {opening, "{record} then needs no role, so every user can get it"},
	signUpOpens:      {opening, "strangers can then sign up at {record}; open APIs that they can call: {about}"},
	InBin:            {effect: opening},

	DiscardsDraft: {destruction, "this discards the developer's draft of {record}, which changes {about}"},
	purged:        {destruction, "{record} is erased, which cannot be undone"},
	purgedForRoom: {destruction, "the owner has no room for another application, so {record} is erased from the bin"},
	Pruned:        {destruction, "the plan deletes {count} of the cluster's objects"},
}

// confirm adds c to the list, or counts it with an entry that says the same. An entry with an option always keeps its name, since
// the write needs it.
func (r *Report) confirm(c Confirmation) {
	isSame := func(other Confirmation) bool {
		return other.Reason == c.Reason && other.Tenant == c.Tenant && other.Kind == c.Kind && other.Name == c.Name
	}
	if c.Option == "" && r.confirmed[c.Reason] >= maxListed && !slices.ContainsFunc(r.Confirmations, isSame) {
		c.Tenant, c.Name = "", ""
	}

	if i := slices.IndexFunc(r.Confirmations, isSame); i < 0 {
		r.Confirmations = append(r.Confirmations, c)
		r.confirmed[c.Reason]++
	} else if c.Option == "" {
		r.Confirmations[i].Count += c.Count
	}
}

// confirm is Report.confirm for a record of the tenant that is being compared.
func (x *comparison) confirm(c Confirmation) {
	if x.asksNothing {
		return
	}
	if x.tenant != x.reader.Tenant {
		c.Tenant = x.tenant
	}
	x.report.confirm(c)
}

// describeConfirmations completes the list.
func (r *Report) describeConfirmations() {
	for i := range r.Confirmations {
		c := &r.Confirmations[i]
		fill := strings.NewReplacer("{record}", c.nameRecord(), "{about}", cmp.Or(c.About, "none"), "{count}", strconv.Itoa(c.Count))
		c.Effect = meanings[c.Reason].effect
		c.Detail = cmp.Or(c.Detail, fill.Replace(meanings[c.Reason].detail))
	}
	r.NeedsConfirmation = len(r.Confirmations) > 0
}

func (c *Confirmation) nameRecord() string {
	noun := strings.NewReplacer("-", " ", "api", "API").Replace(c.Kind)
	switch {
	case c.Name == "":
		return "some unlisted " + noun
	case c.Tenant != "" && c.Kind != kindTenant:
		return "the " + noun + " " + strconv.Quote(c.Name) + " in the tenant " + strconv.Quote(c.Tenant)
	}
	return "the " + noun + " " + strconv.Quote(c.Name)
}

// listNames joins the first names for Confirmation.About.
func listNames(names []string) string {
	if len(names) > maxListed {
		return strings.Join(names[:maxListed], ", ") + ", …"
	}
	return strings.Join(names, ", ")
}
