package testpeer

import (
	"bufio"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// NTLMClient generates NTLM client messages with Samba's ntlm_auth.
type NTLMClient struct {
	in  io.Writer
	out *bufio.Reader
}

// NewNTLMClient starts an NTLM client for a user. It needs no domain controller. options are smb.conf
// settings, for example to select a weaker protocol version.
func NewNTLMClient(t testing.TB, domain, name, password string, options ...string) *NTLMClient {
	t.Helper()
	args := []string{"--helper-protocol=ntlmssp-client-1", "--domain=" + domain, "--username=" + name, "--password=" + password}
	for _, o := range options {
		args = append(args, "--option="+o)
	}
	cmd := exec.Command(testsuite.Program(t, "ntlm_auth", "winbind"), args...)
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = in.Close(); _ = cmd.Process.Kill(); _ = cmd.Wait() })
	return &NTLMClient{in, bufio.NewReader(out)}
}

// NegotiateMessage returns the first NTLM message in base64.
func (c *NTLMClient) NegotiateMessage(t testing.TB) string { t.Helper(); return c.sendLine(t, "YR") }

// AuthenticateMessage returns the response to an NTLM challenge in base64.
func (c *NTLMClient) AuthenticateMessage(t testing.TB, challenge string) string {
	t.Helper()
	return c.sendLine(t, "TT "+challenge)
}

func (c *NTLMClient) sendLine(t testing.TB, line string) string {
	t.Helper()
	if _, err := io.WriteString(c.in, line+"\n"); err != nil {
		t.Fatal(err)
	}
	answer, err := c.out.ReadString('\n')
	kind, message, ok := strings.Cut(strings.TrimSpace(answer), " ")
	require.NoError(t, err, "the client says %q", answer)
	require.True(t, ok, "the client says %q", answer)
	require.Contains(t, []string{"YR", "KK", "AF"}, kind, "the client says %q", answer)
	return message
}
