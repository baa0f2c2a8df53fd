package cli

import (
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

const webhookSecretHelp = "file with the secret to use instead of a generated one: whsec_ and 24 to 64 bytes in base64 (secret)"

// newWebhookCommand builds "keyraft webhook", which manages the receivers of a tenant's audit events.
func newWebhookCommand(dial dialer) *cobra.Command {
	cmd := resourceKind{
		noun: "webhook", path: "/admin/v1/webhooks", schema: admin.WebhookMembers{}, reviewed: []string{"PATCH"},
		example: "crm --url https://crm.example/keyraft --event 'subscription.*' --event application.create",
		fields: []resourceFlag{
			{"url", "url", "address to which each event is posted", false},
			{"event", "events", "types of events as KIND.ACTION, where * matches any text and a leading ! excludes; by default all", true},
			{"description", "description", "description of the webhook", false},
		},
		columns: []column{
			{"NAME", "name", nil}, {"ENABLED", "enabled", nil}, {"URL", "url", nil}, {"EVENTS", "events", nil}, {"STATUS", "status", formatDelivery},
		},
		warning: "Its receiver gets no more events, not even those that are still waiting.",
		flags: func(cmd *cobra.Command) {
			cmd.Flags().Bool("enabled", true, "set to false to let its events wait (enabled)")
			cmd.Flags().String("secret-file", "", webhookSecretHelp)
			addTLSFlags(cmd)
		},
		more: func(cmd *cobra.Command, members map[string]any) error {
			if err := setTLSFields(cmd, members); err != nil {
				return err
			}
			if err := copySwitches("enabled")(cmd, members); err != nil {
				return err
			}
			return setWebhookSecret(cmd, members)
		},
		nextStep: func(answer json.RawMessage) string {
			var created struct{ Secret string }
			if json.Unmarshal(answer, &created) != nil || created.Secret == "" {
				return ""
			}
			return "Give the secret to the receiver; it is not shown again. Then try 'keyraft webhook test'."
		},
	}.buildCommand(dial)

	cmd.AddCommand(newWebhookTestCommand(dial), newWebhookReplayCommand(dial), newWebhookRotateCommand(dial))
	return cmd
}

func setWebhookSecret(cmd *cobra.Command, members map[string]any) error {
	if err := setTypedFields(cmd, members, map[string]string{"secret-file": "secret"}); err != nil || members["secret"] != "" {
		return err
	}
	return usage.Errorf("%s must hold the secret on one line and nothing else", "--secret-file")
}

// formatDelivery sums up a webhook's status in one cell.
func formatDelivery(raw json.RawMessage) string {
	var s struct {
		Lag, Pending int64
		More         bool   `json:"more_pending"`
		FailedAt     int64  `json:"failed_at"`
		DeliveredAt  int64  `json:"delivered_at"`
		LastError    string `json:"last_error"`
	}
	if json.Unmarshal(raw, &s) != nil || s.Pending == 0 && !s.More {
		return "up to date"
	}
	text := fmt.Sprintf("%d waiting, %v behind", s.Pending, time.Duration(s.Lag)*time.Second)
	if s.More {
		text = "at least " + text
	}
	if s.LastError != "" && s.FailedAt >= s.DeliveredAt { // also if that failure has disabled the webhook
		text += ": " + oneLine(s.LastError)
	}
	return text
}

func newWebhookTestCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use: "test NAME", Short: "Send a test event to a webhook",
		Long:    "Send an event of the type webhook.test. The exit code is 1 unless the receiver answers with 2xx.",
		Example: "  keyraft webhook test crm",
		Args:    requireArgs("NAME"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			answer, err := api.send(cmd.Context(), admin.TestWebhook(args[0]))
			if err != nil {
				return err
			}
			var result struct{ Error string }
			if err := json.Unmarshal(answer, &result); err != nil {
				return err
			}
			if result.Error != "" {
				return fmt.Errorf("the test event was not delivered: %s", oneLine(result.Error))
			}
			return api.printSummary(answer, "the receiver has accepted the test event")
		}),
	}
}

func newWebhookReplayCommand(dial dialer) *cobra.Command {
	var since string
	var from int64
	cmd := &cobra.Command{
		Use: "replay NAME", Short: "Send a webhook's events again, or skip some",
		Long: `Make a webhook go on from another point of the audit log, at once. An earlier point sends the
events since then again, and a later one skips those that are waiting before it.`,
		Example: "  keyraft webhook replay crm --since 2h\n  keyraft webhook replay crm --from-seq 1207",
		Args:    requireArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			body := map[string]int64{}
			switch {
			case (since == "") == (from < 1):
				return usage.Errorf("give either --since or --from-seq")
			case since == "":
				body["from_seq"] = from
			default:
				if body["since"], err = parseSince(since); err != nil {
					return err
				}
			}

			call := admin.Request{Method: "POST", Path: "/admin/v1/webhooks/" + admin.EscapeName(args[0]) + "/replay", Body: body}
			return dial.run(cmd, call, func(a *api, answer json.RawMessage) error {
				return a.printSummary(answer, args[0]+": "+formatDelivery(answer))
			})
		},
	}

	cmd.Flags().StringVar(&since, "since", "", "a `time` in RFC 3339 or Unix seconds, or a duration before now such as 2h")
	cmd.Flags().Int64Var(&from, "from-seq", 0, "`number` of a row of the audit log; the status has that of the next event as next_seq")
	return cmd
}

// parseSince returns Unix seconds.
func parseSince(text string) (int64, error) {
	if seconds, err := strconv.ParseInt(text, 10, 64); err == nil {
		return seconds, nil
	}
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		return at.Unix(), nil
	}
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		return time.Now().Add(-ago).Unix(), nil
	}
	return 0, usage.Errorf("--since takes a time such as 2026-12-19T08:00:00Z, Unix seconds, or a duration such as 2h")
}

func newWebhookRotateCommand(dial dialer) *cobra.Command {
	var keep string
	cmd := &cobra.Command{
		Use: "rotate-secret NAME", Short: "Give a webhook a new secret",
		Long:    "Give a webhook a new secret, which is shown only once. Until the previous one ends, each request is signed with both.",
		Example: "  keyraft webhook rotate-secret crm --keep 1h",
		Args:    requireArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			body := map[string]any{"keep": keep}
			if err := setWebhookSecret(cmd, body); err != nil {
				return err
			}
			call := admin.Request{Method: "POST", Path: "/admin/v1/webhooks/" + admin.EscapeName(args[0]) + "/secret", Body: body}
			node, err := dial(cmd)
			if err != nil {
				return err
			}
			show := func(a *api, answer json.RawMessage) error { return a.printResult(answer, "replaced the secret") }
			return node.runReviewed(cmd.Context(), call, "", show)
		},
	}
	cmd.Flags().StringVar(&keep, "keep", "24h", "`duration` for which the previous secret signs too, as 10m or in seconds; 0 ends it now")
	cmd.Flags().String("secret-file", "", webhookSecretHelp)
	return cmd
}
