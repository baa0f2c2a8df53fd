package integrations

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestGuideDovecot(t *testing.T) {
	testsuite.Join(t, "guides")
	g := openGuide(t, "dovecot", 1143)
	g.requireDebian("dovecot-imapd")
	if os.Geteuid() != 0 {
		g.skipMissing("run the test as root, because Dovecot changes its user")
	}
	g.replace("/etc/dovecot", g.dir)
	g.startKeyraft()
	g.run("Set up Keyraft")
	g.createDeviceUser("")
	g.run("Configure Dovecot")
	g.writeFile("dovecot.conf", fmt.Sprintf(`base_dir = %[1]s/run
		state_dir = %[1]s/state
		log_path = /dev/stderr
		protocols = imap
		listen = 127.0.0.1
		ssl = no
		auth_failure_delay = 0
		mail_location = maildir:%[1]s/mail/%%u
		userdb {
			driver = static
			args = uid=nobody gid=nogroup
		}
		service imap-login {
			inet_listener imap {
				port = %[2]d
			}
		}
		# Without this socket, a failed login does not delay the next login.
		service anvil {
			unix_listener anvil-auth-penalty {
				mode = 0
			}
		}
		!include keyraft.conf
		`, g.dir, g.ports[1143]))
	g.startScript("mkdir -m 777 mail; exec dovecot -F -c $PWD/dovecot.conf", 1143)

	accepts := func(_ *testing.T, token string) bool {
		g.setenv("TOKEN", token)
		out, err := g.tryScript(g.commands("List the mailboxes"))
		return err == nil && strings.Contains(out, "INBOX")
	}
	g.check("another mailbox or audience refused", func(t *testing.T) {
		assert.False(t, accepts(t, g.issueForOtherAudience()), "a token for another audience is accepted")
		g.setenv("TOKEN", g.issueByDeviceFlow("mail"))
		_, err := g.tryScript(strings.Replace(g.commands("List the mailboxes"), "alice", "bob", 1))
		assert.Error(t, err, "alice opens the mailbox of bob")
	})
	g.checkTokens(tokenChecks{clientID: "mail", issue: func() string { return g.issueByDeviceFlow("mail") }, accepts: accepts})
}
