//go:build linux

package main

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// connectThroughProxy returns both ends of a connection that a has opened to b.
func connectThroughProxy(t *testing.T) (k *network, a, b net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	k = newNetwork(t.Context())
	t.Cleanup(k.workers.Wait)
	addr, err := k.addProxy("b", listener.Addr().String(), func(net.Conn) string { return "a" })
	require.NoError(t, err)
	a, err = net.Dial("tcp", addr)
	require.NoError(t, err)
	b, err = listener.Accept()
	require.NoError(t, err)
	for _, conn := range []net.Conn{a, b} {
		conn.SetDeadline(time.Now().Add(patience))
		t.Cleanup(func() { conn.Close() })
	}
	return k, a, b
}

func sendByte(t *testing.T, from, to net.Conn) {
	t.Helper()
	_, err := from.Write([]byte{1})
	require.NoError(t, err)
	_, err = io.ReadFull(to, make([]byte, 1))
	require.NoError(t, err)
}

func TestRuleHoldsOneDirection(t *testing.T) {
	k, a, b := connectThroughProxy(t)
	assert.False(t, k.apply(&rule{links: []link{{"a", "b"}}})(), "a rule without traffic counts as observed")
	held := &rule{links: []link{{"a", "b"}}}
	end := k.apply(held)
	a.Write([]byte{1})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for held.hits.Load() == 0 && sleep(ctx, time.Millisecond) {
	}
	sendByte(t, b, a)
	b.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
	size, _ := b.Read(make([]byte, 1))
	require.LessOrEqual(t, size, 0, "a byte has passed the cut")
	assert.True(t, end(), "the rule does not count as observed")
	b.SetReadDeadline(time.Now().Add(patience))
	_, err := io.ReadFull(b, make([]byte, 1))
	require.NoError(t, err)
}

func TestRuleResetsConnectionsOfOneDialer(t *testing.T) {
	k, a, b := connectThroughProxy(t)
	k.apply(&rule{links: []link{{"b", "a"}}, reset: true})
	sendByte(t, a, b)
	end := k.apply(&rule{links: []link{{"a", "b"}}, reset: true})
	_, err := b.Read(make([]byte, 1))
	assert.Equal(t, io.EOF, err, "the connection is still open, or the rule does not count")
	assert.True(t, end(), "the connection is still open, or the rule does not count")
}
