package cluster_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/keyraft/keyraft/test/testutil/faketime"
	"github.com/keyraft/keyraft/test/testutil/testcluster"
)

// TestCertificateIsRenewed checks that a node renews its certificate with a third of its lifetime left.
// Peers must accept it, and a restart must use it.
func TestCertificateIsRenewed(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var ahead atomic.Int64
		c := testcluster.StartWith(t, 3, testcluster.Options{Now: func(string) time.Time {
			return time.Now().Add(time.Duration(ahead.Load()))
		}})
		serials := func() map[string]string {
			out := map[string]string{}
			for _, n := range c.AnyNode().FSM().View().Nodes() {
				out[n.GetId()] = n.GetSerial()
			}
			return out
		}
		before := serials()

		ahead.Store(int64(61 * 24 * time.Hour)) // of 90 days
		for _, n := range c.Nodes() {
			n.Stop()
			n.Restart() // looks at its certificate at once
		}

		c.AwaitVoters(3)
		c.WaitFor("new serials", func() bool {
			for id, serial := range serials() {
				if serial == before[id] {
					return false
				}
			}
			return true
		})

		for _, n := range c.Nodes() {
			n.Stop()
			n.Restart()
		}
		c.AwaitVoters(3)
		c.EqualChecksums()
	})
}

// TestTheOnlyVoterRenewsAnExpiredCertificate starts a node that was off for longer than its certificate lasts.
// It needs no peer, so it must serve and renew. The data folders of old releases in our tests rely on this.
func TestTheOnlyVoterRenewsAnExpiredCertificate(t *testing.T) {
	t.Parallel()
	faketime.Run(t, func(t *testing.T) {
		var ahead atomic.Int64
		now := func(string) time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		c := testcluster.StartWith(t, 1, testcluster.Options{Now: now})
		n := c.AnyNode()
		n.Stop()
		ahead.Store(int64(400 * 24 * time.Hour))
		n.Restart()
		c.AwaitVoters(1)
		c.WaitFor("a valid certificate", func() bool { return n.CertificateExpires().After(now(n.Name)) })
		mustRevoke(t, n, "after the long pause")
	})
}
