package wso2

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
)

const cleanUsers = "UM_USER_NAME,UM_USER_PASSWORD,UM_SALT_VALUE,UM_TENANT_ID,FAMILY_NAME,ACCOUNT_DISABLED\n" +
	"ann," + wso2Digest + "," + wso2Salt + ",-1234,Müller,false\n" +
	"bob," + wso2Digest + "," + wso2Salt + ",-1234,Stone,true\n"

func readUsers(t *testing.T, text string) ([]*importer.Row, error) {
	t.Helper()
	return readImportRows(t, text, (&Converter{Hash: "sha256"}).ReadUsers)
}

func replaceInUsers(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(cleanUsers) }

func TestUsersAsPeopleSaveThemGiveTheSameRows(t *testing.T) {
	t.Parallel()
	want, err := readUsers(t, cleanUsers)
	require.NoError(t, err)
	require.Len(t, want, 2)
	require.Equal(t, false, want[1].Body["enabled"])
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(replaceInUsers(",", "\t", "Stone", `"Stone"`))
	require.NoError(t, err)

	for name, text := range map[string]string{
		"semicolons":         "\ufeffsep=;\r\n" + replaceInUsers(",", ";", "\n", "\r\n"),
		"bars":               replaceInUsers(",", " | "),
		"UTF-16 with tabs":   wide,
		"a title and blanks": "Users, as of today,,,\n,,,,,\n" + replaceInUsers("\n", ",,\n  \n,,,,,\n"),
		"names in words":     replaceInUsers("ACCOUNT_DISABLED", "Account Disabled", "UM_USER_NAME", `"umUserName"`),
		"pandas":             replaceInUsers("false", "", "true", "1.0", "-1234,Stone", "-1234.0,Stone"),
		"German":             replaceInUsers("false", "FALSCH", "true", "WAHR"),
		"a repeated header":  replaceInUsers("bob", strings.SplitAfter(cleanUsers, "\n")[0]+"bob"),
	} {
		got, err := readUsers(t, text)
		require.NoError(t, err, name)
		require.Len(t, got, len(want), name)
		for i := range want {
			assert.Equal(t, want[i].Body, got[i].Body, name)
			assert.Empty(t, got[i].Result, name)
		}
	}
}

func TestACellThatCannotBeReadRefusesItsUser(t *testing.T) {
	t.Parallel()
	bobAgain := "bob," + wso2Digest + "," + wso2Salt + ",-1234,Stone,false\n"
	for cause, text := range map[string]string{
		"ACCOUNT_DISABLED is neither true nor false": replaceInUsers("true", "gesperrt") + bobAgain,
		"not UTF-8":                  replaceInUsers("Stone", "St\xf6ne") + bobAgain,
		"UM_USER_PASSWORD is #NAME?": replaceInUsers("bob,"+wso2Digest, "bob,#NAME?"),
	} {
		rows, err := readUsers(t, "Title\n"+text)
		require.NoError(t, err)
		require.Len(t, rows, 2, cause)
		assert.Equal(t, importer.ResultRefused, rows[1].Result, cause)
		assert.Equal(t, 4, rows[1].Line, cause)
		assert.Contains(t, rows[1].Details[0], cause)
	}
}

func TestAFileThatCannotBeReadNamesTheCause(t *testing.T) {
	t.Parallel()
	for cause, text := range map[string]string{
		"CR alone":                replaceInUsers("\n", "\r"),
		"no column UM_SALT_VALUE": replaceInUsers("UM_SALT_VALUE", "SALT"),
		"no row has the names":    strings.SplitAfterN(cleanUsers, "\n", 2)[1],
		"a workbook":              "PK\x03\x04\xff",
		"line 4 begins another":   cleanUsers + replaceInUsers("FAMILY_NAME,ACCOUNT_DISABLED", "ACCOUNT_DISABLED,FAMILY_NAME"),
		"NUL byte":                strings.Join(strings.Split(cleanUsers, ""), "\x00"),
	} {
		_, err := readUsers(t, text)
		require.ErrorContains(t, err, cause)
		assert.NotContains(t, err.Error(), wso2Digest)
	}
}

func TestALifetimeIsANumberOrRefusesItsClient(t *testing.T) {
	t.Parallel()
	const head = "CONSUMER_KEY;CONSUMER_SECRET;GRANT_TYPES;CALLBACK_URL;APP_STATE;APP_ACCESS_TOKEN_EXPIRE_TIME\n"
	for cell, want := range map[string]any{"600.0": int64(600), "600,00": int64(600), "3.600": nil, "3.000": nil, "1 h": nil} {
		rows, err := readImportRows(t, head+"k;s;Client_Credentials;;Active;"+cell, new(Converter).ReadClients)
		require.NoError(t, err)
		assert.Equal(t, want, rows[0].Body["access_token_lifetime"], cell)
		assert.Equal(t, want == nil, rows[0].Result == importer.ResultRefused, cell)
		assert.NotEqual(t, false, rows[0].Body["enabled"])
	}
}
