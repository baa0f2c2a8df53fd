package directory_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/go-ldap/ldap/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/directory"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// Active Directory sends empty pages and ranges of values. None of the servers that run here does, so a script stands in for it.

// encode returns a BER element (X.690 §8.1).
func encode(tag byte, parts ...[]byte) []byte {
	body := slices.Concat(parts...)
	return append(binary.BigEndian.AppendUint16([]byte{tag, 0x82}, uint16(len(body))), body...)
}

func octets(text string) []byte { return encode(0x04, []byte(text)) }

// entryOf returns a SearchResultEntry. Each attribute is a name, followed by its values.
func entryOf(dn string, attributes ...[]string) []byte {
	var all [][]byte
	for _, a := range attributes {
		var values [][]byte
		for _, value := range a[1:] {
			values = append(values, octets(value))
		}
		all = append(all, encode(0x30, octets(a[0]), encode(0x31, values...)))
	}
	return encode(0x64, octets(dn), encode(0x30, all...))
}

// readMessage returns the encoded ID of the next LDAP message, and the rest of it.
func readMessage(r *bufio.Reader) (id, operation []byte, err error) {
	head := make([]byte, 2)
	if _, err := io.ReadFull(r, head); err != nil {
		return nil, nil, err
	}
	size := int(head[1])
	if size >= 0x80 {
		size = 0
		for range head[1] - 0x80 {
			b, _ := r.ReadByte() // the next read fails too
			size = size<<8 | int(b)
		}
	}

	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, nil, err
	}
	return body[:2+body[1]], body[2+body[1]:], nil
}

// script answers a search with an entry or nil, and the cookie of the next page.
type script func(asks func(text string) bool) (entry []byte, cookie string)

func (answer script) serve(c net.Conn) {
	defer func() { _ = c.Close() }()
	success := slices.Concat(encode(0x0a, []byte{0}), octets(""), octets(""))
	for r := bufio.NewReader(c); ; {
		id, operation, err := readMessage(r)
		if err != nil {
			return
		}
		if isSearch := operation[0] == 0x63; !isSearch {
			_, _ = c.Write(encode(0x30, id, encode(0x61, success))) // the client notices a failed write
			continue
		}

		entry, cookie := answer(func(text string) bool { return bytes.Contains(operation, []byte(text)) })
		if entry != nil {
			_, _ = c.Write(encode(0x30, id, entry))
		}
		paging := encode(0x30, octets(ldap.ControlTypePaging), encode(0x04, encode(0x30, encode(0x02, []byte{0}), octets(cookie))))
		_, _ = c.Write(encode(0x30, id, encode(0x65, success), encode(0xa0, paging)))
	}
}

func openScripted(t *testing.T, answer script) *directory.Directory {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var serving sync.WaitGroup
	serving.Go(func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			serving.Go(func() { answer.serve(c) })
		}
	})

	d, err := directory.New(directory.Config{
		URLs: []string{"ldap://" + ln.Addr().String()}, UserBase: people, GroupBase: groups, Nesting: -1,
		Attributes: []string{"proxyAddresses"}, Dial: dial, Timeout: testwait.Patience,
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		d.Close()
		_ = ln.Close()
		serving.Wait()
	})
	return d
}

func aliceWith(more ...[]string) []byte {
	return entryOf("uid=alice,ou=people,"+testpeer.BaseDN, append(more, []string{"uid", "alice"}, []string{"entryUUID", "1"})...)
}

func TestAnEmptyPageEndsNoSearch(t *testing.T) {
	t.Parallel()
	d := openScripted(t, func(asks func(string) bool) ([]byte, string) {
		switch {
		case !asks(groups):
			return aliceWith(), ""
		case asks("second page"):
			return nil, "third page"
		case asks("third page"):
			return entryOf("cn=clerks,"+groups, []string{"cn", "clerks"}), ""
		}
		return entryOf("cn=staff,"+groups, []string{"cn", "staff"}), "second page"
	})

	expectGroups(t, d, "alice", "clerks", "staff")
}

func TestASearchWithoutALastPageFails(t *testing.T) {
	t.Parallel()
	d := openScripted(t, func(asks func(string) bool) ([]byte, string) {
		if asks(groups) {
			return nil, "more"
		}
		return aliceWith(), ""
	})

	_, err := d.ByName(t.Context(), "alice")
	assert.ErrorIs(t, err, directory.ErrUnavailable)
}

func TestEveryRangeOfAnAttributeIsRead(t *testing.T) {
	t.Parallel()
	d := openScripted(t, func(asks func(string) bool) ([]byte, string) {
		switch {
		case asks(groups):
			return nil, ""
		case asks(";range=2-*"):
			return aliceWith([]string{"proxyAddresses;range=2-3", "c", "d"}), ""
		case asks(";range=4-*"):
			return aliceWith([]string{"proxyAddresses;Range=4-*", "e"}), ""
		}
		return aliceWith([]string{"proxyAddresses;range=0-1", "a", "b"}), ""
	})

	alice, err := d.ByName(t.Context(), "alice")
	require.NoError(t, err)
	assert.Equal(t, []string{"a", "b", "c", "d", "e"}, alice.Attributes["proxyAddresses"])
}
