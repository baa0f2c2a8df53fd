package match

import (
	"cmp"
	"strings"

	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
)

// Plan holds a rate, a quota, limits of model tokens and a list of models, each of which may be missing.
type Plan = plans.Plan

// Rate allows a number of calls in each second, minute or hour. The zero value is no limit.
type Rate = plans.Limit

// Plans holds the plans that an API offers. The zero value limits nobody.
type Plans struct {
	Offered []Plan `json:"offered"`
	Default string `json:"default"`
	Round   int64  `json:"round"` // of a count that was never reset
}

// Find returns the offered plan of this name, or nil.
func (p *Plans) Find(name string) *Plan {
	for i := range p.Offered {
		if p.Offered[i].Name == name {
			return &p.Offered[i]
		}
	}
	return nil
}

// FindSubscriber returns the holder of the subscription under which c calls an API, or "" if it has none. One that covers the
// caller's key type comes first.
func (t *Table) FindSubscriber(a *API, c *Caller) (holder string) {
	for _, candidate := range c.holders {
		s := t.findSubscription(a, candidate)
		if s != nil && s.Access.Covers(c.IsSandbox) {
			return candidate
		}
		if s != nil && holder == "" {
			holder = candidate
		}
	}
	return holder
}

// Holder returns who would subscribe for c: its application, or else its client or the agent that has started it. It is "" for a
// token that names no client.
func (c *Caller) Holder() (holder string, isApplication bool) {
	for _, holder := range c.holders {
		if strings.HasPrefix(holder, subscription.OfApplication("", "")) {
			return holder, true
		}
	}
	return cmp.Or(c.holders[1], c.holders[0]), false
}

// PlanOf returns the plan that counts for a caller at an API, or nil. round changes when the caller's count is reset. caller is a
// holder, or any other name for one without a subscription.
func (t *Table) PlanOf(a *API, caller string) (plan *Plan, round int64) {
	if len(a.Plans.Offered) == 0 {
		return nil, 0
	}
	s := t.findSubscription(a, caller)
	if s == nil {
		return a.Plans.Find(a.Plans.Default), a.Plans.Round
	}
	return cmp.Or(a.Plans.Find(s.Plan), a.Plans.Find(a.Plans.Default)), max(a.Plans.Round, s.ResetAt)
}

// FindOwner returns the owner whose limits count for a holder at an API. It is "" if the holder has limits of its own, because its
// subscription is approved or it has no owner in the API's tenant.
func (t *Table) FindOwner(a *API, holder string) string {
	if s := t.findSubscription(a, holder); s != nil && !s.ByOwner {
		return ""
	}
	if s, ok := t.subscribers.get(key{a.Tenant, holder}); ok {
		return s.Owner
	}
	return ""
}
