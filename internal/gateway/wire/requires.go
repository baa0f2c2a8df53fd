package wire

import (
	"slices"

	"github.com/keyraft/keyraft/internal/match"
)

// The features that API.Requires can name. A gateway that ignored one of them would misread the API.
const (
	FeatureMCP              = "mcp"
	FeatureSubscription     = "subscription"
	FeatureScopeSets        = "scope_sets"
	FeatureClosedOperations = "closed_operations" // any operation: a gateway that lacks this looks for them under another name
	FeaturePartialSegments  = "partial_segments"  // a path such as /{id}:cancel
	FeaturePackedOperations = "operations_gzip"
	FeatureUsersOnly        = "users_only"
	FeatureClaimHeaders     = "claim_headers" // otherwise callers could forge them
	FeatureTokensOff        = "tokens_off"
	FeatureOpenTo           = "open_to" // a key manager can require it too
	FeatureWithoutSlash     = "without_slash"
)

var apiFeatures = []string{
	FeatureMCP, FeatureSubscription, FeatureScopeSets, FeatureClosedOperations, FeaturePartialSegments, FeaturePackedOperations,
	FeatureUsersOnly, FeatureClaimHeaders, FeatureTokensOff, FeatureOpenTo, FeatureWithoutSlash,
}

// UsedFeatures returns the value of Requires for an otherwise complete definition.
func (a *API) UsedFeatures() (features []string) {
	add := func(feature string, isUsed bool) {
		if isUsed {
			features = append(features, feature)
		}
	}
	add(FeatureMCP, a.MCP != nil)
	add(FeatureSubscription, a.Subscription.Required)
	add(FeatureScopeSets, slices.ContainsFunc(a.Operations, func(r Operation) bool { return len(r.ScopeSets) > 0 }))
	add(FeatureClosedOperations, len(a.Operations) > 0)
	add(FeaturePartialSegments, slices.ContainsFunc(a.Operations, func(r Operation) bool { return match.HasPartialSegment(r.Path) }))
	add(FeatureUsersOnly, slices.ContainsFunc(a.Operations, func(r Operation) bool { return r.UsersOnly }))
	add(FeatureClaimHeaders, len(a.Backend.Claims) > 0)
	add(FeatureTokensOff, a.Token.Off)
	add(FeatureOpenTo, a.OpenTo != nil)
	add(FeatureWithoutSlash, slices.ContainsFunc(a.Operations, func(r Operation) bool { return r.WithoutSlash }))
	return features
}

// UnknownFeatures returns the features in Requires that this package does not know.
func (a *API) UnknownFeatures() (unknown []string) {
	for _, feature := range a.Requires {
		if !slices.Contains(apiFeatures, feature) {
			unknown = append(unknown, feature)
		}
	}
	return unknown
}

// UnknownFeatures returns the features in Requires that this package does not know.
func (m *Manager) UnknownFeatures() []string {
	return slices.DeleteFunc(slices.Clone(m.Requires), func(feature string) bool { return feature == FeatureOpenTo })
}
