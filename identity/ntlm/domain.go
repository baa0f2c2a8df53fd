package ntlm

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/limit/fairshare"
)

// ErrUnavailable means that the Windows domain cannot be reached.
var ErrUnavailable = errors.New("the domain is unavailable")

const (
	// helperTimeout limits one ntlm_auth call. maxConcurrent and maxWaiting limit a tenant's running and
	// queued calls.
	helperTimeout = 5 * time.Second
	maxConcurrent = 4
	maxWaiting    = 64
	maxOutput     = 4 << 10
)

// Domain verifies NTLM responses through ntlm_auth, which needs a local winbindd joined to the domain. Each
// request runs in its own process, so results cannot be mixed up. Create it with NewDomain.
type Domain struct {
	command []string
	queue   *fairshare.Queue
}

// NewDomain returns a Domain that runs the given ntlm_auth command line with --helper-protocol added.
func NewDomain(command []string) *Domain {
	return &Domain{command: command, queue: fairshare.New(maxConcurrent, maxWaiting)}
}

// Verify checks a client's response to a challenge. The call counts against the tenant's concurrency limit.
// The error is a *Refusal or wraps ErrUnavailable.
func (d *Domain) Verify(ctx context.Context, tenant string, c *Challenge, a *Response) error {
	second, err := c.Marshal()
	if err != nil {
		return err
	}
	if a.timestamp != toFileTime(c.Made) {
		return newRefusal("the response repeats another challenge's time")
	}
	session, err := d.requestSessionKey(ctx, tenant, c.Nonce, a)
	if err != nil {
		return err
	}
	if !a.verifyMIC(c.First, second, session) {
		return newRefusal("the signature over the messages is wrong: a message was changed in transit")
	}
	return nil
}

// requestSessionKey has the domain verify the response and returns the user session key.
func (d *Domain) requestSessionKey(ctx context.Context, tenant string, nonce [8]byte, a *Response) ([]byte, error) {
	encoded := base64.StdEncoding.EncodeToString // so that a name cannot inject a line
	output, err := d.run(ctx, tenant, fmt.Sprintf("LANMAN-Challenge: %x\nNT-Response: %x\nNT-Domain:: %s\nUsername:: %s\nRequest-User-Session-Key: Yes\n.\n",
		nonce, a.response, encoded([]byte(a.Domain)), encoded([]byte(a.User))))
	if err != nil {
		return nil, err
	}
	if output["Authenticated"] != "Yes" {
		reason := output["Authentication-Error"]
		if isDomainFailure(reason) {
			return nil, fmt.Errorf("%w: %s", ErrUnavailable, reason)
		}
		return nil, newRefusal("the domain refuses it: %.200s", reason)
	}
	key, err := hex.DecodeString(output["User-Session-Key"])
	if err != nil || len(key) != 16 || bytes.Equal(key, make([]byte, 16)) {
		return nil, newRefusal("the domain let a guest in, which proves nothing")
	}
	return key, nil
}

// isDomainFailure reports whether an ntlm_auth error means that winbindd or the domain controller is
// unavailable.
func isDomainFailure(reason string) bool {
	for _, part := range []string{
		"winbind", "logon servers", "NT_STATUS_NO_LOGON_SERVERS", "trust relationship", "domain controller", "timed out",
	} {
		if strings.Contains(reason, part) {
			return true
		}
	}
	return reason == ""
}

// run executes Samba's ntlm_auth helper with question as its standard input. It returns the "name: value"
// lines of the output as a map.
func (d *Domain) run(ctx context.Context, tenant, question string) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, helperTimeout)
	defer cancel()

	release, err := d.queue.AcquireSlot(ctx, tenant, 1)
	if errors.Is(err, fairshare.ErrFull) {
		return nil, fmt.Errorf("%w: %d requests are waiting already", ErrUnavailable, maxWaiting)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: timed out waiting for other requests", ErrUnavailable)
	}
	defer release()

	var output, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, d.command[0], append(d.command[1:len(d.command):len(d.command)], "--helper-protocol=ntlm-server-1")...)
	cmd.Stdin = strings.NewReader(question)
	cmd.Stdout = &limited{&output}
	cmd.Stderr = &limited{&stderr}
	killChildrenOnCancel(cmd)
	cmd.WaitDelay = time.Second
	err = cmd.Run()

	members := map[string]string{}
	for line := range strings.Lines(output.String()) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ": "); ok && members[name] == "" {
			members[name] = value
		}
	}

	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%w: ntlm_auth has not answered within %s", ErrUnavailable, helperTimeout)
	case members["Authenticated"] == "" && err != nil:
		return nil, fmt.Errorf("%w: %s: %w: %s", ErrUnavailable, d.command[0], err, strings.TrimSpace(stderr.String()))
	}
	return members, nil
}

// limited is a writer that accepts at most maxOutput bytes.
type limited struct{ to *bytes.Buffer }

func (l *limited) Write(p []byte) (int, error) {
	if l.to.Len()+len(p) > maxOutput {
		return 0, io.ErrShortBuffer
	}
	return l.to.Write(p)
}

// Check tests that the domain responds, by sending a dummy login.
func (d *Domain) Check(ctx context.Context, tenant, domain string) error {
	nobody := &Response{Domain: domain, User: "keyraft-check", response: make([]byte, proof+blobHead+4)}
	_, err := d.requestSessionKey(ctx, tenant, [8]byte{}, nobody)
	if _, ok := errors.AsType[*Refusal](err); ok {
		return nil
	}
	return err
}
