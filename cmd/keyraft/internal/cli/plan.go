package cli

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/sdk/admin"
)

// limitFlag is a flag that sets one limit of a plan.
type limitFlag struct {
	flag, help, example string
	periods             []plans.Period
}

var (
	ratePeriods  = []plans.Period{plans.Second, plans.Minute, plans.Hour}
	quotaPeriods = []plans.Period{plans.Day, plans.Month}
)

var limitFlags = []limitFlag{
	{"rate", "calls in a second, a minute or an hour", "100/s or 600/min", ratePeriods},
	{"quota", "calls in a day or a month", "1000/day or 50000/month", quotaPeriods},
	{"model-tokens", "tokens of a model in a day or a month", "50000/day or 1000000/month", quotaPeriods},
	{"model-token-rate", "tokens of a model in a minute", "20000/min", []plans.Period{plans.Minute}},
}

func (f limitFlag) field() string { return strings.ReplaceAll(f.flag, "-", "_") }

// parse returns the JSON form of a limit such as 100/s, or nil for none.
func (f limitFlag) parse(text string) (limit any, err error) {
	if text == "none" {
		return limit, nil
	}
	parsed, err := plans.ParseLimit(text)
	if err != nil || !slices.Contains(f.periods, parsed.Per) {
		return nil, usage.Errorf("--%s %q is no limit; give the %s, such as %s, or none", f.flag, text, f.help, f.example)
	}
	return map[string]any{"limit": parsed.Limit, "per": parsed.Per}, nil
}

// formatLimit returns a limit as its flag takes it, or "-".
func formatLimit(value json.RawMessage) string {
	var l admin.PlanAmount
	if json.Unmarshal(value, &l) != nil || l.Limit == 0 {
		return "-"
	}
	return oneLine(fmt.Sprintf("%d/%s", l.Limit, l.Per))
}

// formatPlanName returns the name of a plan, or "-".
func formatPlanName(value json.RawMessage) string {
	var plan struct{ Name json.RawMessage }
	_ = json.Unmarshal(value, &plan) // it may be missing
	return formatCell(plan.Name)
}

var (
	limitsOfPlanColumns = []column{
		{"RATE", "rate", formatLimit}, {"QUOTA", "quota", formatLimit}, {"MODEL TOKENS", "model_tokens", formatLimit},
		{"TOKEN RATE", "model_token_rate", formatLimit}, {"MODELS", "models", nil},
		{"PER USER", "per_user", nil},
	}
	planColumns = slices.Concat([]column{{"PLAN", "name", nil}}, limitsOfPlanColumns, []column{{"DESCRIPTION", "description", nil}})
)

// newPlanCommand builds "keyraft plan", which manages the limits that APIs offer their subscribers.
func newPlanCommand(dial dialer) *cobra.Command {
	cmd := resourceKind{
		noun: "plan", path: "/admin/v1/plans", example: "gold --rate 100/s --quota 1000/day",
		schema: admin.PlanMembers{},
		fields: []resourceFlag{
			{"description", "description", "text for the catalogue", false},
			{"model", "models", "the only models that calls may name; by default, any", true},
		},
		columns: planColumns,
		warning: "APIs can no longer offer it.", reviewed: []string{"PATCH"},
		flags: func(cmd *cobra.Command) {
			cmd.Flags().Bool("per-user", false, "give each user of a subscriber the limits to herself (per_user)")
			for _, f := range limitFlags {
				cmd.Flags().String(f.flag, "", fmt.Sprintf("%s, such as %s, or none (%s)", f.help, f.example, f.field()))
			}
		},
		more: func(cmd *cobra.Command, members map[string]any) (err error) {
			if flag := cmd.Flag("per-user"); flag.Changed {
				members["per_user"] = flag.Value.String() == "true"
			}
			for _, f := range limitFlags {
				if !cmd.Flags().Changed(f.flag) {
					continue
				}
				if members[f.field()], err = f.parse(cmd.Flag(f.flag).Value.String()); err != nil {
					return err
				}
			}
			return nil
		},
	}.buildCommand(dial)

	cmd.Long = `A plan limits how much each subscriber may call an API. Offer it with 'keyraft api update API --plan NAME',
and pick it for a subscriber with 'keyraft subscription update --plan NAME'. A change applies at once.`
	return cmd
}

func countsForEachUser(plan json.RawMessage) bool {
	var limits struct {
		PerUser bool `json:"per_user"`
	}
	return json.Unmarshal(plan, &limits) == nil && limits.PerUser
}
