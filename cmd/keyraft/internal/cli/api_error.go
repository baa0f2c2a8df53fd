package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/keyraft/keyraft/internal/net/retryafter"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/wording"
	"github.com/keyraft/keyraft/sdk/admin"
)

// apiError is an error response from the server, formatted as one line with an optional hint.
type apiError struct {
	status     int
	code       string // "invalid_client", "not_found" …; may be empty
	field      string // the member that the server names; may be empty
	text       string
	missing    []missingRecord
	retryAfter time.Duration // negative if the server sent no Retry-After
}

func (e *apiError) Error() string { return e.text }

// Unwrap lets other packages find the status, the code and the field.
func (e *apiError) Unwrap() error {
	return &admin.Error{StatusCode: e.status, Problem: admin.Problem{Code: e.code, Field: e.field}}
}

// codeOf returns the code of the server's refusal, or "" for any other error.
func codeOf(err error) string {
	if refusal, ok := errors.AsType[*apiError](err); ok {
		return refusal.code
	}
	return ""
}

// parseError converts an RFC 9457 problem document or an OAuth error (RFC 6749 §5.2) to an apiError.
func (a *api) parseError(r request, resp *http.Response, answer []byte) error {
	e := &apiError{status: resp.StatusCode, retryAfter: retryAfter(resp)}
	var doc struct {
		Title, Detail, Field, Code string
		Missing                    []missingRecord
		Error                      string `json:"error"`
		Description                string `json:"error_description"`
	}
	if json.Unmarshal(answer, &doc) != nil || doc.Title+doc.Detail+doc.Code+doc.Error == "" {
		e.text = a.describeUnexpected(resp)
		return e
	}

	e.code = cmp.Or(doc.Error, doc.Code)
	e.field = doc.Field
	e.missing = doc.Missing

	text := cmp.Or(doc.Description, doc.Detail, doc.Title, doc.Error, doc.Code)
	if e.code == string(oauth.InsufficientUserAuthentication) && a.login != nil { // the rest is advice for a client's developer
		text, _, _ = strings.Cut(text, ": ")
	}
	if e.code == string(oauth.InvalidToken) && resp.Request != nil && resp.Request.Header.Get("Authorization") == "" {
		text = "you are not signed in"
	}
	ownHeader := doc.Field == "If-Match" || doc.Field == "Idempotency-Key" // the command sets them itself
	if doc.Field != "" && !ownHeader && !strings.HasPrefix(text, doc.Field) {
		text = doc.Field + ": " + text
	}
	if e.code != "" && !strings.Contains(text, e.code) {
		text += " (" + e.code + ")"
	}

	e.text = text
	if hint := a.errorHint(r, e); hint != "" {
		text = strings.TrimRight(text, ". ") + "; " + hint
	}
	e.text = oneLine(text)
	return e
}

// errorHint suggests how to fix an error in terms of command-line flags, which the server does not know.
func (a *api) errorHint(r request, e *apiError) string {
	switch {
	case e.code == "outcome_unknown":
		return "" // sendPatiently repeats the request, or says what to do
	case e.code == "in_bin":
		return "that is 'undelete NAME' or 'delete NAME --purge'; to keep it in the bin and add this one too, use --ignore-bin"
	case e.status == http.StatusUnauthorized && (r.authorize != nil || r.basic):
		return "check --client-id and --client-secret"
	case e.status == http.StatusUnauthorized && a.token.isEmpty():
		return "run 'keyraft login', or set KEYRAFT_TOKEN, --token or --token-file (a node prints its admin token at its first start)"
	case e.status == http.StatusUnauthorized && a.login != nil:
		return "run 'keyraft login' again"
	case e.status == http.StatusUnauthorized:
		return "check KEYRAFT_TOKEN, --token or --token-file"
	case (e.code == "forbidden" || e.code == "access_denied") && strings.Contains(e.text, "; "): // the server says what to do
		return ""
	case e.status == http.StatusForbidden && r.path == cliLoginPath:
		return ""
	case e.status == http.StatusForbidden && r.authorize == nil && a.login != nil:
		return "ask an administrator for the role, and then run 'keyraft login' again"
	case e.status == http.StatusForbidden && r.authorize == nil:
		return "use a token that has the required permission"
	case e.status == http.StatusServiceUnavailable, e.status == http.StatusTooManyRequests:
		if e.retryAfter > 0 {
			return "try again in " + e.retryAfter.String()
		}
		return "try again, or another node with --addr"
	}
	return ""
}

// describeUnexpected describes an error response that is not in Keyraft's format, such as a proxy's redirect.
func (a *api) describeUnexpected(resp *http.Response) string {
	if to := resp.Header.Get("Location"); to != "" && resp.StatusCode/100 == 3 {
		return fmt.Sprintf("%s answered %s to %s, which is not followed; set --addr or KEYRAFT_ADDR to the node itself", a.currentNode(), oneLine(resp.Status), oneLine(to))
	}
	return fmt.Sprintf("%s answered %s without saying why; if it is not a Keyraft node, set --addr or KEYRAFT_ADDR", a.currentNode(), oneLine(resp.Status))
}

func retryAfter(resp *http.Response) time.Duration {
	wait, ok := retryafter.Parse(resp.Header)
	if !ok || wait > time.Hour {
		return -1
	}
	return wait
}

// errRefusedOnWindows is WSAECONNREFUSED. On Windows, a refused connection does not match syscall.ECONNREFUSED.
const errRefusedOnWindows = syscall.Errno(10061)

// explainConnError converts a transport error to a one-line error that suggests a fix.
func (a *api) explainConnError(err error) error {
	var dns *net.DNSError
	var unknown x509.UnknownAuthorityError
	var name x509.HostnameError
	var invalid x509.CertificateInvalidError
	var record tls.RecordHeaderError
	var timeout net.Error
	switch {
	case errors.Is(err, context.Canceled):
		return context.Canceled
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, errRefusedOnWindows):
		return fmt.Errorf("nothing listens at %s; start a node with 'keyraft server --dev', or point --addr or KEYRAFT_ADDR to one", a.currentNode())
	case errors.As(err, &dns):
		return fmt.Errorf("the host of %s is not known; check --addr or KEYRAFT_ADDR", a.currentNode())
	case errors.As(err, &unknown):
		return fmt.Errorf("the certificate of %s is signed by an authority that this machine does not know; name it with --cacert or KEYRAFT_CACERT", a.currentNode())
	case errors.As(err, &name):
		return fmt.Errorf("the certificate of %s is for another name; use that name in --addr or KEYRAFT_ADDR", a.currentNode())
	case errors.As(err, &invalid):
		return fmt.Errorf("the certificate of %s is not valid (%v); renew it", a.currentNode(), invalid)
	case errors.As(err, &record), strings.Contains(err.Error(), "server gave HTTP response to HTTPS client"):
		return fmt.Errorf("%s speaks plain HTTP; use http:// in --addr or KEYRAFT_ADDR", a.currentNode())
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout():
		return fmt.Errorf("%s did not respond in time; try again, or use another node with --addr", a.currentNode())
	}
	return fmt.Errorf("cannot reach %s: %w; check --addr or KEYRAFT_ADDR", a.currentNode(), err)
}

// wordError returns the text of an error in the terms of the command that has failed.
func wordError(cmd *cobra.Command, err error) string {
	text := wordForCommand(cmd, explainNotFound(cmd, err))
	refusal, ok := errors.AsType[*apiError](err)
	if !ok {
		return text
	}
	if refusal.code == "exists" && cmd.Name() == "create" && findChild(cmd.Parent(), "update") != nil {
		return text + "; see '" + cmd.Parent().CommandPath() + " update'"
	}
	field, _, _ := strings.Cut(refusal.field, "[")
	for _, f := range givenFlags(cmd) {
		if fieldOfFlag(cmd, f) == field && f.Name != field && !strings.Contains(text, "--") {
			return text + "; check --" + f.Name
		}
	}
	return text
}

// wordForCommand puts the flags of cmd in place of the options that a text of the server names.
func wordForCommand(cmd *cobra.Command, text string) string {
	return wording.ForCommand(text, func(option string) (flag string) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if strings.ReplaceAll(fieldOfFlag(cmd, f), "-", "_") == option {
				flag = "--" + f.Name
			}
		})
		return flag
	})
}
