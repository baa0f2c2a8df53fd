package wso2

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
)

// WSO2's stored hashes of the password wso2carbon.
const (
	wso2Salt   = "q8vJ0sTzKp2gN5yXw1aBcA=="
	wso2Digest = "lhZ/pupNZrvEHtPGEBXpEhA3zyVGGJczqhQAnS9Lmpk="
	wso2PBKDF2 = "whbJcHkQvyzOFsVuVIcpZWJ+u1xg+xw0TM56oakA8Pw="
)

// readImportRows reads a file as the command does.
func readImportRows(t testing.TB, text string, read func(*importer.Table, func(*importer.Row))) ([]*importer.Row, error) {
	t.Helper()
	tab := importer.NewTable(strings.NewReader(text))
	var rows []*importer.Row
	read(tab, func(r *importer.Row) { rows = append(rows, r) })
	return rows, tab.Err
}

// TestClientRowsAreConvertedOrRefused checks the request or the rejection reason for each kind of row.
func TestClientRowsAreConvertedOrRefused(t *testing.T) {
	t.Parallel()
	const head = "CONSUMER_KEY,CONSUMER_SECRET,GRANT_TYPES,CALLBACK_URL,"
	for name, tt := range map[string]struct {
		columns, row string
		sent         string // parts of the JSON
		details      string // expected parts of the message
		refused      bool
	}{
		"a hash":              {"X", `"{""hash"":""0a"",""algorithm"":""SHA-256""}",client_credentials,,`, `"client_secret_sha256":"0a"`, "", false},
		"a hash of SHA-512":   {"X", `"{""hash"":""0a"",""algorithm"":""SHA-512""}",client_credentials,,`, "", "SHA-512", true},
		"an encrypted secret": {"X", strings.Repeat("a", 172) + ",client_credentials,,", "", "encrypted", true},
		"NULL":                {"X", "NULL,client_credentials,NULL,", "", "no secret", true},
		"a public client": {"BYPASS_CLIENT_CREDENTIALS", "s,client_credentials authorization_code,https://a.example/,true",
			`"token_endpoint_auth_method":"none" "grant_types":["authorization_code"]`, "client_credentials was left out", false},
		"both ways of the secret": {"X", "s,client_credentials,,", `"client_secret_post_allowed":true`, "", false},
		"one way of it":           {"TOKEN_ENDPOINT_AUTH_METHOD", "s,client_credentials,,client_secret_post", `"token_endpoint_auth_method":"client_secret_post"`, "", false},
		"keys":                    {"TOKEN_ENDPOINT_AUTH_METHOD", "s,client_credentials,,private_key_jwt", "", "by hand", true},
		"OAuth 1":                 {"OAUTH_VERSION", "s,client_credentials,,OAuth-1.0a", "", "1.0a", true},
		"lifetimes": {"APP_ACCESS_TOKEN_EXPIRE_TIME,USER_ACCESS_TOKEN_EXPIRE_TIME,REFRESH_TOKEN_EXPIRE_TIME",
			"s,client_credentials,,600,9999999999,-1", `"access_token_lifetime":600 "user_access_token_lifetime":2592000`, "in place of 9999999999 refresh_token_lifetime: an unlimited lifetime", false},
		"opaque tokens": {"TOKEN_TYPE", "s,client_credentials,,Default", `"token_reuse":true`, "", false},
		"none":          {"APP_ACCESS_TOKEN_EXPIRE_TIME", "s,client_credentials,,N/A", `"enabled":true`, "", false},
		"plain PKCE": {"PKCE_MANDATORY,PKCE_SUPPORT_PLAIN", "s,client_credentials,,1,1",
			`"pkce_plain_allowed":true`, "only while the tenant's wso2_compatibility", false},
		"old names of grants":     {"X", "s,device_code implicit telepathy,https://a.example/,", `["urn:ietf:params:oauth:grant-type:device_code"]`, "is called implicit was left out telepathy was left out", false},
		"no grant that is left":   {"X", "s,implicit,https://a.example/,", "", "no grant type is left", true},
		"one callback":            {"X", "s,authorization_code,https://a.example/cb?x=(1),", `"redirect_uris":["https://a.example/cb?x=(1)"]`, "", false},
		"several callbacks":       {"X", `s,authorization_code,regexp=(https://a\.example/|https://b.example/cb?x=1),`, `"redirect_uris":["https://a.example/","https://b.example/cb?x=1"]`, "2 exact URLs", false},
		"a pattern beside one":    {"X", `s,authorization_code,regexp=(https://a.example/.*|https://b.example/),`, `"redirect_uris":["https://b.example/"]`, "is a pattern", false},
		"a pattern alone":         {"X", `s,authorization_code,regexp=https://.*,`, "", "no callback", true},
		"http":                    {"X", `s,authorization_code password,http://a.example/cb,`, `"grant_types":["password"]`, "must be https no callback", false},
		"http on this machine":    {"X", `s,authorization_code,http://localhost:8080/cb,`, `"redirect_uris":["http://localhost:8080/cb"]`, "", false},
		"a row that is too short": {"X,Y", "s,client_credentials", "", "wrong number of fields", true},
	} {
		rows, err := readImportRows(t, head+tt.columns+"\nshop,"+tt.row+"\n", new(Converter).ReadClients)
		require.NoError(t, err, name)
		require.Len(t, rows, 1, name)

		sent, _ := json.Marshal(rows[0].Body)
		assert.Equal(t, tt.refused, rows[0].Result == importer.ResultRefused, "%s: %q", name, rows[0].Details)
		details := strings.Join(rows[0].Details, " ")
		for _, part := range strings.Fields(tt.sent) {
			assert.Contains(t, string(sent), part, name)
		}
		if tt.details == "" {
			assert.Empty(t, details, name)
		}
		for _, word := range strings.Fields(tt.details) {
			assert.Contains(t, details, word, name)
		}
	}
}

// TestPasswordHashesBecomePHCStrings checks the conversion of UM_USER_PASSWORD and UM_SALT_VALUE.
func TestPasswordHashesBecomePHCStrings(t *testing.T) {
	t.Parallel()
	const salt = "$cTh2SjBzVHpLcDJnTjV5WHcxYUJjQT09$"
	for name, tt := range map[string]struct{ flag, text, salt, want string }{
		"SHA-256": {"sha256", wso2Digest, wso2Salt, "$sha256" + salt + strings.TrimRight(wso2Digest, "=")},
		"PBKDF2":  {"pbkdf2-sha256,i=10000", wso2PBKDF2, wso2Salt, "$pbkdf2-sha256$i=10000" + salt + strings.TrimRight(wso2PBKDF2, "=")},
		"told by the row": {"sha256",
			`{"algorithm":"PBKDF2","hash":"` + wso2PBKDF2 + `","properties":{"pbkdf2.iteration.count":"20000","pbkdf2.prf":"PBKDF2WithHmacSHA256"}}`,
			wso2Salt, "$pbkdf2-sha256$i=20000" + salt + strings.TrimRight(wso2PBKDF2, "=")},
		"another, told so": {"sha256", `{"algorithm":"BCRYPT","hash":"` + wso2PBKDF2 + `"}`, wso2Salt, ""},
		"no salt":          {"sha256", wso2Digest, "", ""},
		"MD5":              {"sha256", "4QrcOUm6Wau+VuBX8g+IPg==", wso2Salt, ""},
		"SHA-1":            {"sha256", "0DPiKuNIrrVmD8IUCuw1hQxNqZc=", wso2Salt, ""},
		"plain text":       {"sha256", "wso2carbon!", wso2Salt, ""},
		"nothing":          {"sha256", "", wso2Salt, ""},
	} {
		w := Converter{Hash: tt.flag}
		require.NoError(t, w.Check())
		got, err := w.convertPassword(tt.text, tt.salt)
		assert.Equal(t, tt.want, got, "%s: %v", name, err)
		assert.Equal(t, tt.want != "", err == nil, "%s: %v %q", name, err, tt.want)
	}
	for _, flag := range []string{"", "md5", "pbkdf2-sha256", "pbkdf2-sha256,i=1", "sha256,i=10000"} {
		assert.Error(t, (&Converter{Hash: flag}).Check(), "--password-hash %q is taken", flag)
	}
}

func TestRowsOfOneUserAreMerged(t *testing.T) {
	t.Parallel()
	const head = "UM_USER_NAME\tUM_USER_PASSWORD\tUM_SALT_VALUE\tUM_TENANT_ID\tUM_ROLE_NAME\tACCOUNT_LOCKED\tGIVEN_NAME\n" // as mysql --batch writes it
	row := func(name, tenant, role, locked string) string {
		return strings.Join([]string{name, wso2Digest, wso2Salt, tenant, role, locked, `A\\"nn`}, "\t") + "\n"
	}
	w := &Converter{Hash: "sha256"}
	rows, err := readImportRows(t,
		"\ufeff"+head+row("ann", "1", "staff", "NULL")+row("ann", "1", "admin", "NULL")+row("ann", "1", "sales", "NULL")+
			row("bob", "1", "NULL", "true")+row("eve", "2", "staff", ""), w.ReadUsers)
	require.NoError(t, err)
	var got []string
	for _, r := range rows {
		got = append(got, fmt.Sprintf("%s %s %v %v %v %d", r.Name, r.Result, r.Roles, r.Body["enabled"], r.Body["given_name"], len(r.Details)))
	}
	want := `[ann  [staff sales] true A\"nn 1 bob  [] false A\"nn 1 eve refused [staff] true A\"nn 1]`
	assert.Equal(t, want, fmt.Sprint(got), "%v", got)
}

func TestAUserGetsNoRoleOfALookalike(t *testing.T) {
	t.Parallel()
	text := "UM_USER_NAME,UM_USER_PASSWORD,UM_SALT_VALUE,UM_ROLE_NAME,ACCOUNT_LOCKED\n" +
		"ceo ," + wso2Digest + ",other,,\nceo," + wso2Digest + "," + wso2Salt + ",finance,\n"
	rows, err := readImportRows(t, text, (&Converter{Hash: "sha256"}).ReadUsers)
	require.NoError(t, err)
	require.Len(t, rows, 2)
	assert.Empty(t, rows[0].Roles)
}

// TestQuoteInTabSeparatedRowIsLiteral checks that a quote in one user's name does not affect other rows.
func TestQuoteInTabSeparatedRowIsLiteral(t *testing.T) {
	t.Parallel()
	rows, err := readImportRows(t, "UM_USER_NAME\tUM_USER_PASSWORD\tUM_SALT_VALUE\tACCOUNT_LOCKED\tGIVEN_NAME\nann\tx\ty\t\t\"Ann\r\n\nbob\tx\ty\t\t\"Bob\" B\ntorn\nkim\tx\ty\t\tKim\"", new(Converter).ReadUsers)
	var got []string
	for _, r := range rows {
		got = append(got, fmt.Sprintf("%d %s %v %s", r.Line, r.Name, r.Body["given_name"], r.Result))
	}
	want := `[2 ann "Ann  4 bob "Bob" B  5  <nil> refused 6 kim Kim" ]`
	require.NoError(t, err, "%v", got)
	assert.Equal(t, want, fmt.Sprint(got))
}

func TestMalformedTablesAreRefused(t *testing.T) {
	t.Parallel()
	w := new(Converter)
	const head = "CONSUMER_KEY,CONSUMER_SECRET,GRANT_TYPES,CALLBACK_URL\n"
	for name, text := range map[string]string{
		"an empty file":                "",
		"no names":                     "shop,secret,client_credentials,\n",
		"a quote that is never closed": head + `shop,"` + strings.Repeat("x\n", 2*importer.MaxRowBytes),
		"a line without an end":        strings.ReplaceAll(head, ",", "\t") + strings.Repeat("x", 3*importer.MaxRowBytes),
		"thousands of columns":         strings.Repeat("a,", importer.MaxColumns) + "b\n",
	} {
		if rows, err := readImportRows(t, text, w.ReadClients); err == nil {
			t.Errorf("%s: %d rows and no error", name, len(rows))
		}
	}
	rows, err := readImportRows(t, head+`a"b,s,g,`+"\nshop,s,client_credentials,\n", w.ReadClients)
	require.NoError(t, err, "after a row that can't be read")
	require.Len(t, rows, 2, "after a row that can't be read")
	assert.Equal(t, importer.ResultRefused, rows[0].Result, "after a row that can't be read")
	assert.Equal(t, 2, rows[0].Line, "after a row that can't be read")
	assert.Empty(t, rows[1].Result, "after a row that can't be read")
	assert.Equal(t, 3, rows[1].Line, "after a row that can't be read")
}

// FuzzImportWSO2 checks that each row is sent or rejected with a reason, and that no message reveals a
// secret.
func FuzzImportWSO2(f *testing.F) {
	f.Add("CONSUMER_KEY,CONSUMER_SECRET,GRANT_TYPES,CALLBACK_URL\nshop,\"{\"\"hash\"\":\"\"0a\"\"}\",password,regexp=(a|b)\n")
	f.Add("UM_USER_NAME\tUM_USER_PASSWORD\tUM_SALT_VALUE\tACCOUNT_LOCKED\nann\t" + wso2Digest + "\t" + wso2Salt + "\t\n")
	f.Fuzz(func(t *testing.T, text string) {
		w := &Converter{Hash: "sha256"}
		for _, read := range []func(*importer.Table, func(*importer.Row)){w.ReadClients, w.ReadUsers} {
			rows, _ := readImportRows(t, text, read)
			for _, r := range rows {
				switch r.Result {
				case importer.ResultRefused:
					require.NotEmpty(t, r.Details, "reason of a refused row")
				case "":
					require.NotNil(t, r.Body, "body of a row to send")
				}
				_, err := json.Marshal(r.Body)
				require.NoError(t, err)
				secret, _ := r.Body["client_secret"].(string)
				if len(secret) > 20 && strings.Contains(strings.Join(r.Details, " "), secret) &&
					!strings.Contains(strings.Replace(text, secret, "", 1), secret) {
					t.Fatalf("the details show a secret: %q", r.Details)
				}
			}
		}
	})
}

func TestUsersWithoutTheirLocksAreRefused(t *testing.T) {
	t.Parallel()
	rows, err := readImportRows(t, "UM_USER_NAME,UM_USER_PASSWORD,UM_SALT_VALUE\nann,x,y\n", new(Converter).ReadUsers)
	assert.Empty(t, rows)
	require.Error(t, err)

	guide, errGuide := os.ReadFile("../../../../../docs/guides/migrate/from-wso2.md")
	require.NoError(t, errGuide)
	lines := strings.Split(err.Error(), "\n")
	require.Len(t, lines, 3)
	assert.Contains(t, string(guide), lines[1]+"\n"+lines[2], "the guide's query has the lines that the error asks for")
}
