package adminapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/storetag"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/webhooks"
	"github.com/keyraft/keyraft/tokens/destination"
)

const webhooksPath = "/admin/v1/webhooks"

// webhookBody is the JSON form of a webhook. The secret is write-only, and is kept if it is omitted.
type webhookBody struct {
	Description        string        `json:"description,omitempty" store:"Description"`
	Enabled            *bool         `json:"enabled,omitempty" store:"!Disabled"`
	URL                string        `json:"url" store:"Url"`
	Events             []string      `json:"events,omitempty" store:"Events"`
	Secret             string        `json:"secret,omitempty" store:"-"`
	Status             webhookStatus `json:"status" store:"-"` // read-only
	servertls.Settings `store:"-"`

	record *state.Webhook // built during validation
}

// webhookStatus says how delivery goes. Times are Unix seconds.
type webhookStatus struct {
	Lag                     int64  `json:"lag"`
	Pending                 int    `json:"pending"`
	MorePending             bool   `json:"more_pending,omitempty"`
	NextSeq                 uint64 `json:"next_seq,omitempty"`
	Missed                  uint64 `json:"missed,omitempty"`
	DeliveredAt             int64  `json:"delivered_at,omitempty"`
	LastError               string `json:"last_error,omitempty"`
	FailedAt                int64  `json:"failed_at,omitempty"`
	FailingSince            int64  `json:"failing_since,omitempty"`
	RetryAt                 int64  `json:"retry_at,omitempty"`
	PreviousSecretExpiresAt int64  `json:"previous_secret_expires_at,omitempty"`
}

var webhookFields = storetag.MustMap[webhookBody, state.Webhook]()

func (a *api) webhookEndpoints() []endpoint {
	const one = webhooksPath + "/{id}"
	build := func(forReader bool) []endpoint {
		return diskEndpoints(a, func(readErr *error) *collection[webhookBody] { return a.webhookCollection(readErr, forReader) })
	}
	all := build(false)
	for i, forReaders := range build(true) {
		serve := all[i].serve
		all[i].serve = func(r *request) error {
			if r.caller.IsReader() {
				return forReaders.serve(r)
			}
			return serve(r)
		}
	}

	return append(all,
		endpoint{method: "POST", path: one + "/secret", tenanted: true, idempotent: true, mayNeedYes: true, serve: a.rotateWebhookSecret},
		endpoint{method: "POST", path: one + "/replay", tenanted: true, idempotent: true, serve: a.replayWebhook},
		endpoint{method: "POST", path: one + "/test", tenanted: true, timeout: webhooks.Timeout + a.WriteTimeout, serve: a.testWebhook},
	)
}

func (a *api) webhookCollection(readErr *error, forReader bool) *collection[webhookBody] {
	urlOf := (*state.Webhook).GetUrl
	if forReader { // a search must not spell the credential out either
		urlOf = func(w *state.Webhook) string { return audit.HideURL(w.GetUrl()) }
	}
	line := func(v *state.View, w *state.Webhook) row[webhookBody] {
		body := webhookFields.ToBody(w)
		status, err := a.describeDelivery(v, w)
		body.Settings = servertls.SettingsOf(w.GetTls())
		body.Status = status
		body.URL = urlOf(w)
		*readErr = cmp.Or(*readErr, err)
		return row[webhookBody]{Name: w.GetName(), Body: body, Created: toSeconds(w.GetCreatedAt()), Generation: w.GetGeneration()}
	}

	return &collection[webhookBody]{
		path: webhooksPath, list: "webhooks", noun: "webhook",
		joinsDryRun: true, mayNeedYes: []string{"PUT", "PATCH"},
		rows: func(v *state.View, tenant string) access.Reader[row[webhookBody]] {
			all, err := v.Webhooks(tenant)
			*readErr = cmp.Or(*readErr, err)
			return rowsOf(all, func(w *state.Webhook) row[webhookBody] { return line(v, w) }, (*state.Webhook).GetName, urlOf)
		},
		row: func(v *state.View, tenant, name string) (row[webhookBody], bool) {
			w, err := findWebhook(v, tenant, name)
			if *readErr = cmp.Or(*readErr, err); w == nil {
				return row[webhookBody]{}, false
			}
			return line(v, w), true
		},
		check: a.checkWebhook,
		put: func(_ string, in *row[webhookBody], expect uint64) command.Command {
			return &command.PutWebhook{Webhook: in.Body.record, Expect: expect}
		},
		remove: func(r *request, name string, expect uint64) (command.Command, error) {
			return &command.DeleteWebhook{Tenant: r.tenant, Name: name, Expect: expect}, nil
		},
	}
}

// findWebhook returns a webhook, or nil. name may be of any length.
func findWebhook(v *state.View, tenant, name string) (*state.Webhook, error) {
	return v.Webhook(tenant, name[:min(len(name), maxNameLength+1)])
}

func (r *request) pathWebhook() (*state.Webhook, error) {
	name, err := r.pathName()
	if err != nil {
		return nil, err
	}
	w, err := findWebhook(r.view, r.tenant, name)
	if err != nil {
		return nil, err
	}
	if w == nil {
		return nil, notFound("there is no such %s", "webhook")
	}
	return w, nil
}

func (a *api) describeDelivery(v *state.View, w *state.Webhook) (webhookStatus, error) {
	backlog, err := webhooks.ReadBacklog(v, w)
	p := w.GetProgress()
	status := webhookStatus{
		Pending: backlog.Events, MorePending: backlog.HasMore, NextSeq: backlog.NextSeq, Missed: p.GetMissed(),
		DeliveredAt: toSeconds(p.GetDeliveredAt()), LastError: p.GetError(), FailedAt: toSeconds(p.GetFailedAt()),
	}
	if backlog.Events > 0 {
		status.Lag = max(0, int64(a.Now().Sub(backlog.Oldest).Seconds()))
	}
	if backlog.Events > 0 && !w.GetDisabled() {
		status.FailingSince = toSeconds(p.GetFailingSince())
		status.RetryAt = toSeconds(p.GetRetryAt())
	}
	if w.GetFormerUntil() > a.Now().UnixMilli() {
		status.PreviousSecretExpiresAt = toSeconds(w.GetFormerUntil())
	}
	return status, err
}

// checkWebhook sets in.record to the record to be stored. A new webhook without a secret gets one, which the response shows.
func (a *api) checkWebhook(r *request, name string, in *webhookBody) error {
	if err := checkTexts(name, "", in.Description); err != nil {
		return err
	}
	if err := checkList("events", in.Events); err != nil {
		return err
	}
	if i := slices.IndexFunc(in.Events, func(pattern string) bool { return !webhooks.IsPattern(pattern) }); i >= 0 {
		return invalidField("events", "entry %d is not KIND.ACTION in lower case, such as client.create, subscription.* or !login.*", i+1)
	}
	if err := a.OutboundURL(in.URL); err != nil {
		return invalidField("url", "%v", err)
	}

	old, err := findWebhook(r.view, r.tenant, name)
	if err != nil {
		return err
	}
	if r.IsPost() {
		old = nil
	}
	if in.URL == audit.HideURL(old.GetUrl()) {
		in.URL = old.GetUrl()
	} else if audit.IsHiddenURL(in.URL) {
		return invalidField("url", "parts of this URL are hidden, as a reader sees it; give the whole URL")
	}
	w := webhookFields.ToRecord(in, &state.Webhook{
		Tenant: r.tenant, Name: name, Secret: old.GetSecret(), FormerSecret: old.GetFormerSecret(), FormerUntil: old.GetFormerUntil(),
	})
	in.record = w

	dialer := servertls.Dialer{Secrets: destination.Secrets{Sealer: a.Webhooks.Seal, Opener: a.Webhooks.Open}}
	moved := destination.OriginOf(in.URL) != destination.OriginOf(old.GetUrl())
	if w.Tls, err = dialer.Prepare(r.view, in.Settings, old.GetTls(), moved); err != nil {
		return err
	}

	if old == nil && in.Secret == "" {
		if in.Secret, err = a.newWebhookSecret(r); err != nil {
			return err
		}
		r.shownOnce = map[string]any{"secret": in.Secret}
	}
	if in.Secret == "" {
		return nil
	}
	return a.Webhooks.SetSecret(r.view, w, in.Secret, webhooks.DefaultOverlap)
}

func (a *api) newWebhookSecret(r *request) (string, error) {
	seed, err := a.deriveSecret(r.ctx, r.view, "webhook secret")
	if err != nil {
		return "", err
	}
	key := sha256.Sum256([]byte(seed.Reveal()))
	return webhooks.FormatSecret(key[:]), nil
}

func (a *api) rotateWebhookSecret(r *request) error {
	var in struct {
		Secret string          `json:"secret"`
		Keep   json.RawMessage `json:"keep"`
	}
	if err := r.decodeOptional(&in); err != nil {
		return err
	}
	overlap, err := decodeDuration("keep", in.Keep, webhooks.DefaultOverlap)
	if err != nil {
		return err
	}
	w, err := r.pathWebhook()
	if err != nil {
		return err
	}

	answer := map[string]any{}
	if in.Secret == "" {
		if in.Secret, err = a.newWebhookSecret(r); err != nil {
			return err
		}
		answer["secret"] = in.Secret
	}
	if err := a.Webhooks.SetSecret(r.view, w, in.Secret, overlap); err != nil {
		return err
	}

	if w, err = a.commitWebhook(r, &command.PutWebhook{Webhook: w, Expect: w.GetGeneration()}); err != nil {
		return err
	}
	if !a.Webhooks.HasSecret(r.view, w, in.Secret) { // the request was a repeat
		return conflictError("gone", "", "this credential has already been replaced; create a new one")
	}

	if w.GetFormerUntil() != 0 {
		answer["previous_secret_expires_at"] = toSeconds(w.GetFormerUntil())
	}
	return r.writeJSON(fasthttp.StatusOK, answer)
}

// commitWebhook commits c, and returns the path's webhook as it is afterwards.
func (a *api) commitWebhook(r *request, c command.Command) (*state.Webhook, error) {
	if err := a.Propose.Commit(r.ctx, c); err != nil {
		return nil, err
	}
	if err := a.refreshView(r); err != nil {
		return nil, err
	}
	return r.pathWebhook()
}

func (a *api) replayWebhook(r *request) error {
	var in struct {
		Since   *int64 `json:"since"`
		FromSeq uint64 `json:"from_seq"`
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}

	w, err := r.pathWebhook()
	if err != nil {
		return err
	}
	if (in.Since == nil) == (in.FromSeq == 0) {
		return invalidField("since", "give either a time, or the number of a row of the audit log")
	}
	if in.Since != nil {
		if *in.Since < 0 || *in.Since > a.Now().Add(time.Minute).Unix() {
			return invalidField("since", "give a time that is not in the future; the option since takes seconds since 1970")
		}
		if in.FromSeq, err = webhooks.FindSeq(r.view, r.tenant, time.Unix(*in.Since, 0)); err != nil {
			return err
		}
	}

	w, err = a.commitWebhook(r, &command.ReplayWebhook{Tenant: r.tenant, Name: w.GetName(), FromSeq: in.FromSeq})
	if errors.Is(err, command.Invalid) {
		return invalidField("from_seq", "the audit log has no such row yet")
	}
	if err != nil {
		return err
	}

	status, err := a.describeDelivery(r.view, w)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, status)
}

func (a *api) testWebhook(r *request) error {
	if err := r.decodeOptional(&struct{}{}); err != nil {
		return err
	}
	w, err := r.pathWebhook()
	if err != nil {
		return err
	}
	answer := map[string]any{"delivered": true}
	if failure := a.Webhooks.SendTest(r.ctx, r.view, w); failure != nil {
		answer["delivered"], answer["error"] = false, failure.Error()
	}
	return r.writeJSON(fasthttp.StatusOK, answer)
}
