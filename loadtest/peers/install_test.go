package peers

import (
	"archive/zip"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestInstallFetchesAgainOnlyWhenItsFilesChangeOrItFailed(t *testing.T) {
	t.Parallel()
	from, to := t.TempDir(), filepath.Join(t.TempDir(), "new", "folder")
	write := func(text string) {
		require.NoError(t, os.WriteFile(filepath.Join(from, "list"), []byte(text), 0o600))
	}
	fetched, fail := 0, error(nil)
	step := func(name string, want int, wantErr error) {
		t.Helper()
		err := installFiles(from, to, []string{"list"}, func() error { fetched++; return fail })
		assert.Equal(t, want, fetched, name)
		assert.ErrorIs(t, err, wantErr, name)
	}
	write("one")
	fail = errors.New("no network")
	step("the first fails", 1, fail)
	fail = nil
	step("after a failure", 2, nil)
	step("nothing new", 2, nil)
	write("two")
	step("another list", 3, nil)
	text, err := os.ReadFile(filepath.Join(to, "list"))
	require.NoError(t, err, "%q", text)
	assert.Equal(t, "two", string(text))
	err = installFiles(t.TempDir(), to, []string{"list"}, func() error { return nil })
	assert.ErrorContains(t, err, "source folder", "a wrong source folder")
}

func archive(t *testing.T, files map[string]string) string {
	t.Helper()
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for name, text := range files {
		header := &zip.FileHeader{Name: name}
		header.SetMode(0o755)
		f, err := w.CreateHeader(header)
		require.NoError(t, err)
		_, err = f.Write([]byte(text))
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	path := filepath.Join(t.TempDir(), "a.zip")
	require.NoError(t, os.WriteFile(path, b.Bytes(), 0o600))
	return path
}

func TestUnzipDropsTheTopFolderAndKeepsWhatMayRun(t *testing.T) {
	t.Parallel()
	to := t.TempDir()
	require.NoError(t, extractZip(archive(t, map[string]string{"keycloak-1/": "", "keycloak-1/bin/kc.sh": "#!/bin/sh\n"}), to, true))
	info, err := os.Stat(filepath.Join(to, "bin", "kc.sh"))
	require.NoError(t, err)
	assert.NotZero(t, info.Mode().Perm()&0o100, "mode %v is not executable", info.Mode())
}

func TestUnzipRefusesANameThatLeavesItsFolder(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"top/../../evil", "top//etc/evil"} {
		root := t.TempDir()
		err := extractZip(archive(t, map[string]string{name: "x"}), filepath.Join(root, "to"), true)
		assert.Error(t, err, "%q was unpacked", name)
		_, err = os.Stat(filepath.Join(root, "evil"))
		assert.Error(t, err, "%q left its folder", name)
	}
}

func TestJavaMajorIsReadFromTheReleaseFile(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, release string
		want          int
	}{
		{name: "a JDK", release: "IMPLEMENTOR=\"X\"\nJAVA_VERSION=\"25.0.3\"\nOS_ARCH=\"x86_64\"\n", want: 25},
		{name: "an old JDK counts as 1", release: "JAVA_VERSION=\"1.8.0_402\"\n", want: 1},
		{name: "a file of something else", release: "hello\n"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			home := t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(home, "release"), []byte(tt.release), 0o600))
			assert.Equal(t, tt.want, javaMajor(home))
		})
	}
	assert.Zero(t, javaMajor(t.TempDir()), "a folder without a release file")
}
