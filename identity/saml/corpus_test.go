package saml_test

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/test/testutil/testjava"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

var update = flag.Bool("update", false, "let TestWritersOfTheCorpus replace testdata/corpus")

// corpus is a folder of valid messages about alice that other programs have signed or encrypted, with their keys.
type corpus string

const storedCorpus corpus = "testdata/corpus"

func (c corpus) read(t *testing.T, name string) []byte {
	return must(os.ReadFile(filepath.Join(string(c), name)))(t)
}

func (c corpus) open(t *testing.T, data []byte) (*saml.Assertion, error) {
	der := func(name string) []byte {
		block, _ := pem.Decode(c.read(t, name))
		return block.Bytes
	}
	recipient := must(x509.ParsePKCS8PrivateKey(der("recipient.key")))(t).(*rsa.PrivateKey)
	m, err := saml.Read(data, &saml.Decrypter{Keys: []*rsa.PrivateKey{recipient}})
	if err != nil {
		return nil, err
	}
	opened, err := m.Open(saml.PublicKeys([][]byte{der("ec.pem"), der("rsa.pem")}))
	if err != nil {
		return nil, err
	}
	_, err = opened.Assertion.Check(expect())
	return opened.Assertion, err
}

// check expects each message to be accepted, but not with another subject, nor under another key.
func (c corpus) check(t *testing.T) {
	files := must(filepath.Glob(filepath.Join(string(c), "*.xml")))(t)
	require.Len(t, files, 35)
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			data := c.read(t, filepath.Base(file))
			a, err := c.open(t, data)
			if strings.HasSuffix(file, "utf-16.xml") { // only metadata files may be in UTF-16
				assert.ErrorContains(t, err, "not UTF-8")
				return
			}
			require.NoError(t, err)
			assert.Equal(t, "alice", a.Subject.Value)
			assert.Equal(t, []string{"Zoë & <Co>"}, a.Attributes[0].Values)
			if forged := bytes.Replace(data, []byte(">alice<"), []byte(">admin<"), 1); !bytes.Equal(forged, data) {
				_, err = c.open(t, forged)
				assert.ErrorContains(t, err, "changed after its issuer signed it")
			}
			_, err = verifyMessage(data, expect())
			assert.Error(t, err)
		})
	}
}

func TestCorpusIsAccepted(t *testing.T) {
	t.Parallel()
	storedCorpus.check(t)
}

// TestWritersOfTheCorpus has the JDK, Santuario, Nimbus, xmlsec, signxml, xml-crypto and npm's saml write a new corpus.
func TestWritersOfTheCorpus(t *testing.T) {
	testsuite.Join(t, "saml")
	for program, from := range map[string]string{"mvn": "maven", "javac": "default-jdk-headless", "npm": "npm", "openssl": "openssl"} {
		testsuite.Program(t, program, from)
	}
	writers := must(filepath.Abs("testdata/writers"))(t)
	tools := testsuite.InstallOnce(t, `cp "$WRITERS/pom.xml" .; mvn -q -B `+testjava.CopyJars+`
		python3 -m pip install -q --target python signxml==5.6.3 xmlsec==1.3.18 lxml==6.2.1
		npm install --ignore-scripts --no-audit --no-fund --prefix . xml-crypto@6.5.2 saml@4.0.0
		# `+testjava.HashSources(t, writers+"/pom.xml"), "WRITERS="+writers, "MAVEN_OPTS="+testjava.QuickJVM)
	folder := t.TempDir()
	if *update {
		folder = string(storedCorpus)
	}
	out, err := exec.CommandContext(t.Context(), writers+"/write.sh", tools, folder).CombinedOutput()
	require.NoError(t, err, "%s", out)
	corpus(folder).check(t)
}

// TestSignedNamespacesCannotBeRebound changes declarations that lie outside of the signed element.
func TestSignedNamespacesCannotBeRebound(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ file, from, to string }{
		{"jdk-prefixes-at-transform.xml", `/XMLSchema"`, `/other"`},
		{"jdk-prefixes-at-transform.xml", `<Response `, `<Response xmlns:unknown="urn:x" `},
		{"jdk-prefixes-at-transform.xml", `PrefixList="#default `, `PrefixList="`},
		{"jdk-prefixes-at-method.xml", `/XMLSchema"`, `/other"`},
		{"jdk-plain.xml", `/XMLSchema-instance"`, `/other"`},
		{"santuario-encrypted.xml", `/XMLSchema-instance"`, `/other"`},
		{"santuario-encrypted-both.xml", `/XMLSchema"`, `/other"`},
	} {
		text := string(storedCorpus.read(t, row.file))
		require.Contains(t, text, row.from, row.file)
		_, err := storedCorpus.open(t, []byte(strings.Replace(text, row.from, row.to, 1)))
		assert.ErrorContains(t, err, "signed", "%s with %s", row.file, row.to)
	}
}

// TestLineEndInAnAttributeIsASpace follows XML 1.0 §3.3.3, which Go's parser does not.
func TestLineEndInAnAttributeIsASpace(t *testing.T) {
	t.Parallel()
	text := strings.Replace(string(storedCorpus.read(t, "jdk-prefixes-at-transform.xml")), "#default saml", "#default\r\nsaml", 1)
	_, err := storedCorpus.open(t, []byte(text))
	assert.NoError(t, err)
}

// TestCanonicalFormIsLimited uses one declaration in many elements, each of which would repeat it.
func TestCanonicalFormIsLimited(t *testing.T) {
	t.Parallel()
	text := strings.NewReplacer(
		"<Response ", `<Response xmlns:b="urn:`+strings.Repeat("b", 1000)+`" `,
		"<saml:Subject>", strings.Repeat("<b:b/>", 2000)+"<saml:Subject>",
	).Replace(string(storedCorpus.read(t, "jdk-plain.xml")))
	_, err := storedCorpus.open(t, []byte(text))
	assert.ErrorContains(t, err, "canonical form has more than")
}
