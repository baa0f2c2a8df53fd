package access

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/oauth"
)

var errOnlyReads = oauth.InsufficientScope.With("this admin token may only read, and make dry runs; use one that is not read-only")

// Scopes returns the scopes that an endpoint takes: those of all administrators, the given ones, and the readers' if admitsReaders is set.
func Scopes(admitsReaders bool, further ...string) []string {
	scopes := append([]string{oauth.ScopeAdmin, oauth.ScopeCluster}, further...)
	if admitsReaders {
		scopes = append(scopes, oauth.ScopeRead)
	}
	return scopes
}

// generatedSecrets lists the members in which the answer to a write shows a new secret.
var generatedSecrets = []string{"client_secret", "consumer_secret", "credential", "gossip_key", "key", "secret"}

// HideGeneratedSecrets replaces the secrets in the answer to a write in a dry run. The members stay, since they tell a plan that the
// real run would generate one.
func HideGeneratedSecrets(c *fasthttp.RequestCtx) error {
	return editAnswer(c, generatedSecrets, func(record Document, name string) { record[name] = QuoteJSON("hidden-in-a-dry-run") })
}

// HideStatements removes the software statements from an answer. Whoever has one can register a client like the one that brought it.
func HideStatements(c *fasthttp.RequestCtx) error {
	return editAnswer(c, []string{"software_statement"}, func(record Document, name string) { delete(record, name) })
}

// editAnswer calls edit for the named members of the record in a successful JSON answer, or of each record in a list.
func editAnswer(c *fasthttp.RequestCtx, names []string, edit func(record Document, name string)) error {
	answer := &c.Response
	if answer.IsBodyStream() || !bytes.HasPrefix(answer.Header.ContentType(), []byte("application/json")) {
		return nil
	}
	mentions := func(name string) bool { return bytes.Contains(answer.Body(), []byte(`"`+name+`":`)) }
	if !slices.ContainsFunc(names, mentions) {
		return nil
	}

	// The unedited answer must not leave with an error.
	body := slices.Clone(answer.Body())
	answer.ResetBody()
	var whole Document
	if err := json.Unmarshal(body, &whole); err != nil {
		return err
	}
	var items []Document
	isList := json.Unmarshal(whole["items"], &items) == nil

	isEdited := false
	for _, record := range append(slices.Clip(items), whole) {
		for _, name := range names {
			if record[name] != nil {
				edit(record, name)
				isEdited = true
			}
		}
	}
	if !isEdited { // an audit row must stay as it was hashed
		answer.SetBody(body)
		return nil
	}

	var err error
	if isList {
		if whole["items"], err = json.Marshal(items); err != nil {
			return err
		}
	}
	body, err = json.Marshal(whole)
	answer.SetBody(body)
	return err
}
