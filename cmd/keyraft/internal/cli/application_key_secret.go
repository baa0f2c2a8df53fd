package cli

import (
	"context"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/server/config"
)

// keyRotation holds the flags of "keyraft application key rotate-secret".
type keyRotation struct {
	secretFlags
	leaked bool
	wait   waitFlags
	out    secretFile
}

func newKeySecretCommand(dial dialer) *cobra.Command {
	var r keyRotation
	cmd := &cobra.Command{
		Use: "rotate-secret APPLICATION KEY", Short: "Give a key a new secret; the previous one ends after seven days",
		Long: `Give a key a new secret. The previous secret stays valid for seven days, or for the time of
--keep. Roll out the new secret before then. 'application key update APPLICATION KEY --keep 0' ends
the old one earlier, and with --leaked in place of --keep it also revokes the tokens that it got.
While the previous secret still works, another rotation would end it, and so needs --yes.

Only the built-in key manager keeps two secrets; at most other servers, the old one stops working
at once. With --leaked, Keyraft tries the old secret there, and rotates a second time if it still
works. Unless it has seen that secret stop working, the receipt is incomplete and the exit code is 1.`,
		Example: "  keyraft application key rotate-secret Shop production --secret-out shop.secret --keep 1h\n" +
			"  keyraft application key rotate-secret Shop production --leaked --wait gateways",
		Args: requireArgs("APPLICATION", "KEY"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return r.run(cmd.Context(), api, args[0], args[1])
		}),
	}
	r.addExpires(cmd)
	r.addKeep(cmd)
	r.out.add(cmd, "secret-out", "new secret")
	r.wait.add(cmd)
	cmd.Flags().BoolVar(&r.leaked, "leaked", false, "the old secret has leaked: end it, and revoke the key's tokens so far (leaked)")
	return cmd
}

func (r *keyRotation) run(ctx context.Context, api *api, application, key string) error {
	body, err := r.buildBody()
	if err != nil {
		return err
	}

	replace := applicationRequest("POST", nil, application, "keys", key, "regenerate-secret")
	add := applicationRequest("POST", nil, application, "keys", key, "secrets")
	show := r.out.hiding("consumer_secret")
	keep, hasKeep := body["keep"]
	needsTwoSecrets := keep > 0 || body["expires_in"] > 0
	switch {
	case r.leaked && needsTwoSecrets:
		return usage.Errorf("a leaked secret must not stay valid; leave --keep and --secret-expires out")
	case r.leaked:
		replace.Body = map[string]any{"leaked": true}
		if replace.Query, err = r.wait.buildQuery(); err != nil {
			return err
		}
		answer, err := api.send(ctx, replace)
		if err != nil {
			return err
		}
		return printLeak(api, answer, &r.out, r.wait.isSet())
	case r.wait.isSet():
		return usage.Errorf("--wait has nothing to wait for, because the key's tokens stay valid; --leaked revokes them")
	case hasKeep && !needsTwoSecrets:
		return api.run(ctx, replace, show)
	}

	if needsTwoSecrets {
		add.Body = body
		return api.runReviewed(ctx, add, "", show)
	}
	if err := api.runReviewed(ctx, add, "", show); codeOf(err) != "not_supported" {
		return err
	}
	if err := api.run(ctx, replace, show); err != nil {
		return err
	}
	api.io.warn("This key manager cannot overlap two secrets, so expect the previous one to have ended. Deploy the new one now.")
	return nil
}

// buildBody returns the members that --keep and --secret-expires set, in seconds.
func (r *keyRotation) buildBody() (map[string]int64, error) {
	body := map[string]int64{}
	if r.keep != nil {
		keep, err := config.ParseDuration(*r.keep)
		if err != nil || keep < 0 || keep%time.Second != 0 {
			return nil, usage.Errorf("--keep %q is no duration in whole seconds; write 10m, or 0 to end the previous secret now", *r.keep)
		}
		body["keep"] = int64(keep / time.Second)
	}
	if r.expires == nil || *r.expires == "never" {
		return body, nil
	}

	now := time.Now()
	end, err := parseEndFrom(now, "--secret-expires", *r.expires)
	if err != nil {
		return nil, err
	}
	if end <= now.Unix() {
		return nil, usage.Errorf("--secret-expires is not in the future; write a later time, or never")
	}
	body["expires_in"] = end - now.Unix()
	return body, nil
}

// endPreviousSecret ends all secrets of a key but the newest, after the duration keep at the latest.
func (a *api) endPreviousSecret(ctx context.Context, application, key, keep string) error {
	var secrets struct{ Items []struct{ ID string } }
	if err := a.sendAs(ctx, applicationRequest("GET", nil, application, "keys", key, "secrets"), &secrets); err != nil {
		return err
	}
	for _, secret := range secrets.Items[min(1, len(secrets.Items)):] {
		end := applicationRequest("DELETE", nil, application, "keys", key, "secrets", secret.ID)
		end.Query = url.Values{"keep": {keep}}
		if _, err := a.send(ctx, end); err != nil {
			return err
		}
	}
	return nil
}
