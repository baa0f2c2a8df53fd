package main

import (
	"encoding/json"
	"encoding/xml"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	repository   = "../.."
	sampleReadme = "before\n" + startMarker + "stale\n" + endMarker + "\nafter\n"
)

func readText(t *testing.T, root, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, name))
	require.NoError(t, err)
	return string(text)
}

// newRepository returns a folder in which each page with marked figures has the given text.
func newRepository(t *testing.T, text string) (root string) {
	t.Helper()
	root = t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(root, filepath.Dir(sizingFile)), 0o700))
	for _, name := range []string{readmeFile, sizingFile} {
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(text), 0o600))
	}
	return root
}

func publishedResults(t *testing.T) (p *page) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(readText(t, repository, resultsFile)), &p))
	return p
}

func TestPageAndReadmeShowThePublishedResults(t *testing.T) {
	t.Parallel()
	files, err := publishedResults(t).render(repository)
	require.NoError(t, err)
	for name, want := range files {
		assert.Equal(t, want, readText(t, repository, name), "%s is stale; run: go run ./loadtest/bench -from %s", name, resultsFile)
		assert.NotRegexp(t, `<no value>|NaN|%!`, want, name)
		if plot, ok := strings.CutPrefix(name, plotFolder); ok {
			assert.NoError(t, xml.Unmarshal([]byte(want), new(struct{})), name)
			assert.Contains(t, files[pageFile], plot)
		}
	}
	for _, link := range regexp.MustCompile(`\]\(([^)#:]+)[#)]`).FindAllStringSubmatch(files[pageFile], -1) {
		assert.FileExists(t, filepath.Join(repository, filepath.Dir(pageFile), link[1]))
	}
}

func TestPageNeedsEachRowThatItMeasures(t *testing.T) {
	t.Parallel()
	rows := slices.Concat(pageLoadRows, pageClusterRows, pageStartRows)
	setups := (&testbed{}).rowSetups()
	for _, row := range rows {
		assert.True(t, slices.ContainsFunc(setups, func(m rowSetup) bool { return m.row == row }), "there is no benchmark %s", row)
		p := publishedResults(t)
		delete(p.Medians, row)
		_, err := p.render(repository)
		assert.ErrorContains(t, err, row)
	}
}

func TestRatioIsTheQuotientOfThePrintedRates(t *testing.T) {
	t.Parallel()
	f := pageFigures{page: &page{Medians: round{"keyraft": {"cpu_us": 1e6 / 10_049}, "peer": {"cpu_us": 1e4}}}}
	assert.Equal(t, "10,000", f.PerCore("keyraft"))
	assert.Equal(t, "100", f.PerCore("peer"))
	assert.Equal(t, "100.0", f.Ratio("keyraft", "peer"))
}

func TestLeadIsOverTheFastestPeer(t *testing.T) {
	t.Parallel()
	f := pageFigures{page: &page{Medians: round{
		es256Row: {"cpu_us": 50}, "peer_oidc_provider_es256": {"cpu_us": 400}, "peer_zitadel_es256": {"cpu_us": 125},
	}}}
	assert.Equal(t, "2.5", f.Lead(es256Row))
	assert.Equal(t, "zitadel/oidc example (Go), with 8,000", f.FastestPeer(es256Row))
}

func TestSizingMixesNewAndOpenConnections(t *testing.T) {
	t.Parallel()
	f := pageFigures{page: &page{Medians: round{"tls_kept": {"cpu_us": 100}, "tls_full": {"cpu_us": 1100}}}}
	assert.Equal(t, "200 | 11", f.Sizing("tls_full", 0.1))
}

func TestOnlyAFullRunIsPublished(t *testing.T) {
	t.Parallel()
	root, build := newRepository(t, sampleReadme), t.TempDir()
	path := filepath.Join(build, "performance.json")
	assert.ErrorContains(t, publishPage(path, root), "make performance")

	p := publishedResults(t)
	p.Small = true
	require.NoError(t, save(path, p))
	require.NoError(t, publishPage(path, root))
	assert.NoFileExists(t, filepath.Join(root, pageFile))
	assert.Equal(t, sampleReadme, readText(t, root, readmeFile))
	assert.Contains(t, readText(t, build, pageFile), "smoke test")

	p.Small = false
	require.NoError(t, save(path, p))
	require.NoError(t, publishPage(path, root))
	assert.FileExists(t, filepath.Join(root, pageFile))
	readme := readText(t, root, readmeFile)
	assert.Regexp(t, "(?s)^before\n"+startMarker+".*JWTs.*"+endMarker+"\nafter\n$", readme)
	assert.NotContains(t, readme, "stale")
}

func TestReadmeWithoutMarkersIsRefused(t *testing.T) {
	t.Parallel()
	_, err := publishedResults(t).render(newRepository(t, "# Keyraft\n"))
	assert.ErrorContains(t, err, endMarker)
}

func TestFormatGroupedSeparatesThousands(t *testing.T) {
	t.Parallel()
	for v, want := range map[float64]string{0.125: "0.125", 999: "999", 1000: "1,000", 1234567: "1,234,567"} {
		assert.Equal(t, want, formatGrouped(v))
	}
}

func TestPeerTableShowsWhatWasMeasured(t *testing.T) {
	t.Parallel()
	f := pageFigures{page: &page{Medians: round{"private_key_jwt": {"cpu_us": 200}, "peer_keycloak_private_key_jwt": {"cpu_us": 4000}}}}
	assert.Equal(t, []string{
		"| Request | Keyraft | oidc-provider (Node.js) | zitadel/oidc example (Go) | Keycloak (Java) |",
		"|---|---:|---:|---:|---:|",
		"| ES256 JWT for `private_key_jwt` | **5,000** | not measured | not measured | 250 (20.0×) |",
	}, strings.Split(f.PeerTable(), "\n"))
}

// FuzzHeadOf checks that the parsed head is a number that appears in the input.
func FuzzHeadOf(f *testing.F) {
	for _, seed := range []string{`{"cluster":"c","epoch":1,"head":42,"items":[]}`, `{"head":}`, `{"head":-1}`, `"head":99999999999999999999`, `"head":`, ``} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		head, err := headOf(body)
		if err == nil {
			assert.Regexp(t, `"head":0*`+strconv.FormatUint(head, 10), string(body))
		}
	})
}
