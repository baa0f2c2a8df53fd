package kerberos

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf16"
)

// PAC is the verified user and group data that Active Directory puts in a ticket (MS-PAC).
type PAC struct {
	SID    string   // the user's SID, S-1-5-21-…
	Domain string   // SID of their domain
	Groups []string // SIDs

	client   string
	authTime time.Time
}

// filterGroups drops groups outside the given domain, because other administrators control them.
func (p *PAC) filterGroups(domain string) {
	domain = cmp.Or(domain, p.Domain)
	p.Groups = slices.DeleteFunc(p.Groups, func(sid string) bool { return !strings.HasPrefix(sid, domain+"-") })
}

// Limits for parsing a PAC, the user and group data that Active Directory puts in a Kerberos ticket.
const (
	maxBuffers = 64
	maxMembers = 4096
)

// Types of a PAC's buffers (MS-PAC §2.4).
const (
	bufferLogon   = 1
	bufferServer  = 6
	bufferKDC     = 7
	bufferClient  = 10
	signatureHead = 4
)

var errPAC = newRefusal("its PAC is malformed")

// readPAC verifies and parses a PAC. verify reports whether sum is a valid checksum of data under the
// service's key.
func readPAC(data []byte, verify func(kind int32, sum, data []byte) bool) (*PAC, error) {
	r := reader{data: data}
	count, version := r.readUint32(), r.readUint32()
	if r.isMalformed || version != 0 || count == 0 || count > maxBuffers {
		return nil, errPAC
	}

	buffers := map[uint32][]byte{}
	signed := slices.Clone(data)
	for range count {
		kind := r.readUint32()
		size := uint64(r.readUint32())
		at := r.readUint64()
		outOfBounds := at > uint64(len(data)) || size > uint64(len(data))-at
		if r.isMalformed || outOfBounds || buffers[kind] != nil {
			return nil, errPAC
		}
		buffers[kind] = data[at : at+size : at+size]
		if kind == bufferServer || kind == bufferKDC { // both checksums are computed with these fields zeroed
			if size < signatureHead {
				return nil, errPAC
			}
			clear(checksumOf(int32(binary.LittleEndian.Uint32(buffers[kind])), signed[at+signatureHead:at+size]))
		}
	}

	server := buffers[bufferServer]
	if len(server) <= signatureHead {
		return nil, newRefusal("its PAC has no checksum")
	}
	kind := int32(binary.LittleEndian.Uint32(server))
	if !verify(kind, checksumOf(kind, server[signatureHead:]), signed) {
		return nil, newRefusal("the checksum of its PAC is wrong")
	}

	p := &PAC{}
	if err := p.readClient(buffers[bufferClient]); err != nil {
		return nil, err
	}
	if buffers[bufferLogon] == nil { // as MIT's KDC writes it since 1.20
		return nil, newRefusal("its PAC names no groups")
	}
	return p, p.readLogon(buffers[bufferLogon])
}

// checksumOf returns the checksum of the given kind at the start of a PAC signature. It drops trailing bytes,
// such as the ID that a read-only domain controller appends.
func checksumOf(kind int32, rest []byte) []byte {
	size := map[int32]int{-138: 16, 15: 12, 16: 12, 19: 16, 20: 24}[kind]
	return rest[:min(size, len(rest))]
}

// readClient parses the PAC's client name and authentication time (MS-PAC §2.7).
func (p *PAC) readClient(data []byte) error {
	r := reader{data: data}
	p.authTime = fileTime(r.readUint64())
	name := r.readBytes(uint64(r.readUint16()))
	if r.isMalformed || len(name)%2 != 0 {
		return errPAC
	}
	p.client = decodeUTF16(name)
	return nil
}

// fileTime converts a Windows FILETIME (100 ns units since 1601) to a time.Time.
func fileTime(ticks uint64) time.Time {
	const toUnix = 11644473600
	return time.Unix(int64(ticks/10_000_000)-toUnix, int64(ticks%10_000_000)*100)
}

func decodeUTF16(raw []byte) string {
	units := make([]uint16, len(raw)/2)
	for i := range units {
		units[i] = binary.LittleEndian.Uint16(raw[2*i:])
	}
	return string(utf16.Decode(units))
}

// readLogon parses KERB_VALIDATION_INFO (MS-PAC §2.5). In its NDR encoding, pointers come first and their
// data follows in the same order.
func (p *PAC) readLogon(data []byte) error {
	r := reader{data: data}
	head := r.readBytes(8)
	r.skip(8 + 4) // a second header and the pointer to the structure
	if r.isMalformed || head[0] != 1 || head[1] != 0x10 {
		return errPAC // PACs are always little-endian
	}

	r.skip(6 * 8) // timestamps
	names := r.readStringHeaders(6)
	r.skip(4) // counters
	user := r.readUint32()
	primary := r.readUint32()
	groups := r.readUint32()
	groupsAt := r.readUint32()
	r.skip(4 + 16) // flags, session key
	names = append(names, r.readStringHeaders(2)...)
	domainAt := r.readUint32()
	r.skip(2*4 + 4 + 4 + 2*8 + 4 + 4)
	extra := r.readUint32()
	extraAt := r.readUint32()
	resourceAt := r.readUint32()
	resources := r.readUint32()
	resourcesAt := r.readUint32()

	for _, isPresent := range names[:6] {
		r.skipString(isPresent)
	}
	members := r.readRIDs(groupsAt, groups)
	for _, isPresent := range names[6:] {
		r.skipString(isPresent)
	}
	p.Domain = r.readSID(domainAt)
	others := r.readSIDs(extraAt, extra)
	resource := r.readSID(resourceAt)
	local := r.readRIDs(resourcesAt, resources)
	if r.isMalformed || p.Domain == "" {
		return errPAC
	}

	p.SID = fmt.Sprintf("%s-%d", p.Domain, user)
	p.Groups = append(others, fmt.Sprintf("%s-%d", p.Domain, primary))
	for _, id := range members {
		p.Groups = append(p.Groups, fmt.Sprintf("%s-%d", p.Domain, id))
	}
	for _, id := range local {
		if resource != "" {
			p.Groups = append(p.Groups, fmt.Sprintf("%s-%d", resource, id))
		}
	}
	slices.Sort(p.Groups)
	p.Groups = slices.Compact(p.Groups)
	return nil
}

// reader reads little-endian values. After a read past the end, all reads return zero.
type reader struct {
	data        []byte
	at          int
	isMalformed bool
}

func (r *reader) readBytes(n uint64) []byte {
	if r.isMalformed || n > uint64(len(r.data)-r.at) {
		r.isMalformed = true
		return nil
	}
	out := r.data[r.at : r.at+int(n)]
	r.at += int(n)
	return out
}

func (r *reader) skip(n uint64) { r.readBytes(n) }

func (r *reader) readUint16() uint16 {
	if b := r.readBytes(2); b != nil {
		return binary.LittleEndian.Uint16(b)
	}
	return 0
}

func (r *reader) readUint32() uint32 {
	if b := r.readBytes(4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

func (r *reader) readUint64() uint64 {
	if b := r.readBytes(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// align advances to the next 4-byte boundary.
func (r *reader) align() { r.skip(uint64(-r.at & 3)) }

// readStringHeaders reads n NDR string headers and reports for each whether it has data.
func (r *reader) readStringHeaders(n int) []bool {
	out := make([]bool, n)
	for i := range out {
		r.skip(4) // lengths
		out[i] = r.readUint32() != 0
	}
	return out
}

// skipString skips a string in NDR, the Windows RPC encoding. isPresent says whether the string is present; if
// it is false, nothing is skipped.
func (r *reader) skipString(isPresent bool) {
	if !isPresent {
		return
	}
	r.align()
	capacity := r.readUint32()
	from := r.readUint32()
	length := r.readUint32()
	if from != 0 || length > capacity {
		r.isMalformed = true
	}
	r.skip(2 * uint64(length))
}

// readRIDs reads count relative IDs (RIDs) of groups. pointer is the list's encoded pointer; 0 means no list.
func (r *reader) readRIDs(pointer, count uint32) []uint32 {
	if pointer == 0 {
		return nil
	}
	r.align()
	if n := r.readUint32(); n != count || n > maxMembers {
		r.isMalformed = true
	}
	var out []uint32
	for i := uint32(0); i < count && !r.isMalformed; i++ {
		out = append(out, r.readUint32())
		r.skip(4)
	}
	return out
}

// readSIDs reads a list of `count` Windows security identifiers (SIDs) from a Kerberos PAC. pointer is the
// pointer field that refers to the list. If it is 0, the list is absent and readSIDs returns nil.
func (r *reader) readSIDs(pointer, count uint32) []string {
	if pointer == 0 {
		return nil
	}
	r.align()
	if n := r.readUint32(); n != count || n > maxMembers {
		r.isMalformed = true
	}
	var pointers []uint32
	for i := uint32(0); i < count && !r.isMalformed; i++ {
		pointers = append(pointers, r.readUint32())
		r.skip(4)
	}
	var out []string
	for _, p := range pointers {
		if sid := r.readSID(p); sid != "" {
			out = append(out, sid)
		}
	}
	return out
}

// readSID reads a Windows security identifier (MS-DTYP §2.4.2.2). The parameter pointer is the NDR pointer to
// the SID. If it is 0, the SID is absent and readSID returns "".
func (r *reader) readSID(pointer uint32) string {
	if pointer == 0 {
		return ""
	}

	r.align()
	parts := r.readUint32()
	head := r.readBytes(8)
	if r.isMalformed || parts == 0 || parts > 15 || uint32(head[1]) != parts {
		r.isMalformed = true
		return ""
	}

	var authority uint64
	for _, b := range head[2:] {
		authority = authority<<8 | uint64(b)
	}
	out := fmt.Appendf(nil, "S-%d-%d", head[0], authority)
	for range parts {
		out = fmt.Appendf(out, "-%d", r.readUint32())
	}
	return string(out)
}
