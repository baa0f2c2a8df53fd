package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func readTestFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func typeOfFile(t *testing.T, path string) fs.FileMode {
	t.Helper()
	info, err := os.Lstat(path)
	require.NoError(t, err)
	return info.Mode().Type()
}

func TestCommandsWriteIntoPipesAndThroughLinks(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(0, "client create --id orders")
	for _, command := range []string{
		"client create --secret-out", "client rotate-secret orders --yes --secret-out", "client registration-token create --token-out",
		"audit export", "operator snapshot save",
	} {
		dir := t.TempDir()
		pipe, link := filepath.Join(dir, "pipe"), filepath.Join(dir, "link")
		require.NoError(t, syscall.Mkfifo(pipe, 0o600))
		received := make(chan []byte, 1)
		go func() {
			text, _ := os.ReadFile(pipe) // it is empty after an error
			received <- text
		}()
		e.line(0, command+" "+pipe)
		require.Equal(t, fs.ModeNamedPipe, typeOfFile(t, pipe), command)
		assert.NotEmpty(t, <-received, command)

		require.NoError(t, os.Symlink("target", link))
		for _, target := range []string{"a new file", "an existing file"} {
			e.line(0, command+" "+link)
			assert.Equal(t, fs.ModeSymlink, typeOfFile(t, link), "%s, with %s", command, target)
			assert.Greater(t, len(readTestFile(t, filepath.Join(dir, "target"))), 10, "%s, with %s", command, target)
			writeTestFile(t, link, "old")
		}
		assert.NotEmpty(t, e.line(0, command+" -").out, command)
		assert.NoFileExists(t, "-", command)
	}
}

func TestASecretIsAloneOnStandardOutput(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	got := e.line(0, "client create --id orders --secret-out - -o json")
	assert.True(t, json.Valid([]byte(strings.TrimPrefix(got.text, got.out))), "standard error has the client")
	e.As(apitest.BasicAuth("orders", strings.TrimSuffix(got.out, "\n"))).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials")

	exported := e.line(0, "audit export -").out
	assert.Contains(t, cliCall{args: []string{"audit", "verify", "-"}, stdin: exported}.run(t).out, "rows verified")
}

func TestNoSecretIsMadeForAFileThatCannotBeWritten(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.line(2, "client create --secret-out "+t.TempDir()).says("is a folder").wroteNothing()
	e.line(2, "client create --secret-out "+filepath.Join(t.TempDir(), "no", "where")).says("existing folder").wroteNothing()
}

func TestAnInheritedFileKeepsWhatItHas(t *testing.T) {
	t.Parallel()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer log.Close()
	_, err = log.WriteString("first\n")
	require.NoError(t, err)
	path := fmt.Sprintf("/dev/fd/%d", log.Fd())
	require.NoError(t, (&api{io: console{Out: log}}).writeSecretFile(path, "as standard output"))
	require.NoError(t, (&api{io: console{Out: io.Discard}}).writeSecretFile(path, "as another descriptor"))
	assert.Equal(t, "first\nas standard output\nas another descriptor\n", readTestFile(t, log.Name()))
}

func TestADeviceIsNotReplaced(t *testing.T) {
	t.Parallel()
	const nullDevice = 1<<8 | 3
	path := filepath.Join(t.TempDir(), "null")
	if err := syscall.Mknod(path, syscall.S_IFCHR|0o600, nullDevice); err != nil || os.WriteFile(path, nil, 0) != nil {
		t.Skip("only root can make a device")
	}
	require.NoError(t, new(api).writeSecretFile(path, "secret"))
	assert.Equal(t, fs.ModeDevice|fs.ModeCharDevice, typeOfFile(t, path))
}
