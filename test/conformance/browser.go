package main

import "strings"

// command is one step of the suite's own browser, such as a click.
type command = []any

// clickFirst clicks the main button of a Keyraft page.
func clickFirst() command { return command{"click", "class", "first"} }

// capturePage waits for a text, and gives the page to a module that asks for a screenshot.
func capturePage(text, mode string) command { return command{"wait", "xpath", "//*", 10, text, mode} }

// task runs commands if the browser is at a URL that matches. An optional task is skipped elsewhere.
func task(name, match string, optional bool, commands ...command) object {
	return object{"task": name, "match": match, "optional": optional, "commands": commands}
}

// script runs tasks when a module sends the browser to a URL that matches.
func script(match string, tasks ...object) object { return object{"match": match, "tasks": tasks} }

// browserScripts returns what the user does in most modules, and what the user does in the others.
func (n *node) browserScripts(p plan) (usual []object, override object) {
	own := n.issuer + "/*"
	authorize := n.issuer + "/oauth2/authorize*"
	logout := n.issuer + "/oauth2/logout*"
	credentials := []command{
		{"text", "name", "username", username, "optional"}, {"text", "name", "password", n.password, "optional"}, clickFirst(),
	}
	consent := task("Allow", own, true, clickFirst())
	done := task("Return to the suite", "*/test/*/callback*", false, command{"wait", "id", "submission_complete", 30})
	signIn := script(authorize, task("Sign in", own, true, credentials...), consent, done)
	signOut := script(logout, task("Sign out", own, true, clickFirst()))
	stopAt := func(match, text string) object {
		return script(match, task("Look at the page", own, false, capturePage(text, "update-image-placeholder")))
	}
	errorPage := stopAt(authorize, "This did not work")

	override = object{}
	set := func(prefix, names string, scripts ...object) {
		for name := range strings.FieldsSeq(names) {
			override[prefix+name] = object{"browser": scripts}
		}
	}
	again := task("Sign in", own, true, append([]command{capturePage("Sign in", "update-image-placeholder-optional")}, credentials...)...)
	set("oidcc-", "prompt-login max-age-1", script(authorize, again, consent, done))
	set("oidcc-", "ensure-registered-redirect-uri ensure-redirect-uri-in-authorization-request redirect-uri-query-added redirect-uri-query-mismatch", errorPage)
	set("oidcc-registration-", "logo-uri policy-uri tos-uri", stopAt(authorize, "Sign in"))
	if p.clients == dynamicClients { // an error is not redirected to a client that nobody approved
		set("oidcc-", "response-type-missing", errorPage)
	}
	set("oidcc-rp-initiated-logout-", `bad-id-token-hint bad-post-logout-redirect-uri modified-id-token-hint no-id-token-hint no-params
		no-post-logout-redirect-uri only-state query-added-to-post-logout-redirect-uri`, signIn, stopAt(logout, ".*"))
	// The suite's browser cannot run the script that continues after the logout frames have loaded.
	clickNext := command{"click", "css", "a[data-next]"}
	set("oidcc-", "frontchannel-rp-initiated-logout", signIn, script(logout, task("Continue", own, false, clickNext)))

	const fapi = "fapi2-security-profile-final-"
	set(fapi, "user-rejects-authentication", script(authorize, task("Cancel", own, false, command{"click", "name", "cancel"}), done))
	set(fapi, "par-attempt-to-use-request_uri-for-different-client par-attempt-to-use-expired-request_uri", errorPage)
	firstVisit := script(authorize, task("Look at the page", own, false, command{"wait", "name", "username", 10}))
	firstVisit["match-limit"] = 1
	set(fapi, "par-ensure-reused-request-uri-prior-to-auth-completion-succeeds", firstVisit, signIn)

	checkSession := script("*/test/*session_verify", task("Check the session", "*", false, command{"wait", "contains", "session_result", 30}))
	return []object{signIn, signOut, checkSession}, override
}
