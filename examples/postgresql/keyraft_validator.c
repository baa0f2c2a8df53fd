/*
 * An OAuth validator module for PostgreSQL 18. It asks Keyraft's introspection endpoint (RFC 7662) about each
 * login's token, and reports the token's user name. docs/integrations/postgresql.md shows how to use it.
 */
#include "postgres.h"

#include <curl/curl.h>

#include "fmgr.h"
#include "lib/stringinfo.h"
#include "libpq/oauth.h"
#include "utils/builtins.h"
#include "utils/guc.h"

PG_MODULE_MAGIC;

static char *introspection_url;
static char *credentials;
static char *ca_file;

static size_t
append_body(char *data, size_t size, size_t count, void *body)
{
	appendBinaryStringInfo(body, data, size * count);
	return size * count;
}

/* get_field returns a field of a JSON object as text, or NULL if the field is missing. */
static char *
get_field(const char *json, const char *name)
{
	LOCAL_FCINFO(call, 2);
	Datum		value;

	InitFunctionCallInfoData(*call, NULL, 2, InvalidOid, NULL, NULL);
	call->args[0] = (NullableDatum) {CStringGetTextDatum(json), false};
	call->args[1] = (NullableDatum) {CStringGetTextDatum(name), false};
	value = json_object_field_text(call);
	return call->isnull ? NULL : TextDatumGetCString(value);
}

/* introspect stores Keyraft's response in body. It logs the reason and returns false if the call fails. */
static bool
introspect(const char *token, StringInfo body)
{
	CURL	   *curl = curl_easy_init();
	char	   *escaped = curl ? curl_easy_escape(curl, token, 0) : NULL;
	CURLcode	code = CURLE_OUT_OF_MEMORY;

	if (escaped)
	{
		curl_easy_setopt(curl, CURLOPT_URL, introspection_url);
		curl_easy_setopt(curl, CURLOPT_USERPWD, credentials);
		curl_easy_setopt(curl, CURLOPT_POSTFIELDS, psprintf("token=%s", escaped));
		curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, append_body);
		curl_easy_setopt(curl, CURLOPT_WRITEDATA, body);
		curl_easy_setopt(curl, CURLOPT_FAILONERROR, 1L);
		curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);	/* PostgreSQL owns the signal handlers */
		curl_easy_setopt(curl, CURLOPT_TIMEOUT, 20L);
		if (ca_file[0] != '\0')
			curl_easy_setopt(curl, CURLOPT_CAINFO, ca_file);
		code = curl_easy_perform(curl);
	}
	curl_free(escaped);
	curl_easy_cleanup(curl);
	if (code != CURLE_OK)
		ereport(COMMERROR, errmsg("cannot introspect the token at Keyraft: %s", curl_easy_strerror(code)));
	return code == CURLE_OK;
}

/*
 * validate accepts an active token of a user. Keyraft reports a token as active only if its audience names this
 * client, so no audience check is needed here. PostgreSQL then compares the user name with the role.
 */
static bool
validate(const ValidatorModuleState *state, const char *token, const char *role, ValidatorModuleResult *result)
{
	StringInfoData body;
	char	   *active;

	initStringInfo(&body);
	if (!introspect(token, &body))
		return false;
	active = get_field(body.data, "active");
	result->authn_id = get_field(body.data, "username");
	result->authorized = active != NULL && strcmp(active, "true") == 0 && result->authn_id != NULL;
	return true;
}

static void
define_setting(const char *name, const char *description, char **value)
{
	DefineCustomStringVariable(name, description, NULL, value, "", PGC_SIGHUP, GUC_SUPERUSER_ONLY, NULL, NULL, NULL);
}

void
_PG_init(void)
{
	define_setting("keyraft.introspection_url", "URL of Keyraft's introspection endpoint.", &introspection_url);
	define_setting("keyraft.credentials", "Client ID and secret, separated by a colon.", &credentials);
	define_setting("keyraft.ca_file", "CA certificates for Keyraft's URL. Empty: those of the system.", &ca_file);
	MarkGUCPrefixReserved("keyraft");
}

const OAuthValidatorCallbacks *
_PG_oauth_validator_module_init(void)
{
	static const OAuthValidatorCallbacks callbacks = {PG_OAUTH_VALIDATOR_MAGIC, .validate_cb = validate};

	return &callbacks;
}
