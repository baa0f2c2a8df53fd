package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// maxAuditRow limits the bytes of an audit row, and maxAuditRows limits the rows per command.
	maxAuditRow  = 32 << 10
	maxAuditRows = 100
)

// runAudited applies the wrapped command and writes its audit row. A rejected command leaves no row.
func (s step) runAudited(c *command.Audited) command.Result {
	if !validAuditRow(c.GetTenant(), c.GetRow()) {
		return reject(command.Invalid)
	}
	inner := s.inner
	if inner == nil {
		inner = must(c.DecodeInner())
	}
	if s.isTenantClosed(inner) {
		return reject(command.NotFound)
	}
	if HasCallerEnded(&s.View, c.GetCaller()) {
		return reject(command.Stale)
	}
	result := s.execute(inner)
	if result.Reject != command.Accepted {
		return result
	}
	s.writeAuditRow(c.GetTenant(), c.GetRow())
	return result
}

// HasCallerEnded reports whether the token of a request has been revoked or deleted. It returns false for nil.
func HasCallerEnded(v *state.View, t *state.CallerToken) bool {
	if hash := t.GetAdminToken(); len(hash) == 32 {
		exists := v.AdminOrBackupToken([32]byte(hash)) != nil
		return !exists
	}
	return slices.ContainsFunc(t.GetTargets(), func(name string) bool {
		kind, target, _ := strings.Cut(name, ":")
		if !fitsKey(t.GetTenant(), kind, target) {
			return false
		}
		_, isRevoked := v.IsRevoked(t.GetTenant(), "", kind, target, t.GetHead(), t.GetIssuedAt())
		return isRevoked
	})
}

func (s step) appendAudit(c *command.AppendAudit) command.Result {
	if len(c.GetRows()) == 0 || len(c.GetRows()) > maxAuditRows {
		return reject(command.Invalid)
	}
	for _, row := range c.GetRows() {
		if !validAuditRow(c.GetTenant(), row) {
			return reject(command.Invalid)
		}
	}
	for _, row := range c.GetRows() {
		s.writeAuditRow(c.GetTenant(), row)
	}
	return command.Result{}
}

// validAuditRow reports whether the tenant ID is valid and row looks like a non-empty, single-line JSON
// object within the size limit.
func validAuditRow(tenant string, row []byte) bool {
	jsonLine := bytes.HasPrefix(row, []byte(`{"`)) && bytes.HasSuffix(row, []byte("}")) && !bytes.ContainsAny(row, "\r\n")
	return validIDs(tenant) && len(row) <= maxAuditRow && jsonLine
}

// writeAuditRow appends a row to a tenant's audit log.
func (s step) writeAuditRow(tenant string, row []byte) {
	head := s.AuditHead(tenant)
	s.chainAuditRow(tenant, head, row)
}

// chainAuditRow appends a row to the tenant's hash-chained audit log, and updates head to point to that row.
// It builds the JSON by hand, so that all nodes produce the same bytes.
func (s step) chainAuditRow(tenant string, head *state.AuditHead, row []byte) {
	head.Seq++
	line := fmt.Appendf(nil, `{"seq":%d,"time":%d.%03d,"prev":"%x",`, head.GetSeq(), s.now/1000, s.now%1000, head.GetHash())
	line = append(line, row[1:]...)
	sum := sha256.Sum256(line)
	head.Hash = sum[:]
	line = append(line[:len(line)-1], `,"hash":"`...)
	line = hex.AppendEncode(line, sum[:])
	s.PutAudit(tenant, head, append(line, `"}`...))
	s.FeedAudit(&state.AuditSpan{Tenant: tenant, LastSeq: head.GetSeq(), Count: 1, AddedAt: s.now})
}

// hashSuffixLen is the length of the hex hash and the closing characters at the end of an audit line.
const hashSuffixLen = len(`"}`) + 2*sha256.Size

// trimAudit deletes old audit rows. It appends a row with the hash of the last deleted row, so that the
// remaining chain stays verifiable.
func (s step) trimAudit(c *command.TrimAudit) command.Result {
	head := s.AuditHead(c.GetTenant())
	if c.GetTenant() == state.AuditFeed {
		return s.trimAuditFeed(head, c.GetUpTo())
	}
	if c.GetUpTo() <= head.GetTrimmed() || c.GetUpTo() >= head.GetSeq() || !fitsKey(c.GetTenant()) {
		return reject(command.Invalid)
	}

	last := s.AuditLine(c.GetTenant(), c.GetUpTo())
	if len(last) < hashSuffixLen {
		state.Abort(fmt.Errorf("the audit log lacks its row %d", c.GetUpTo()))
	}

	hash := last[len(last)-hashSuffixLen : len(last)-len(`"}`)]
	row := fmt.Appendf(nil, `{"actor":"keyraft","action":"trim","kind":"audit","target":%q,"after":{"last_seq":%d,"last_hash":"%s"}}`,
		strconv.FormatUint(c.GetUpTo(), 10), c.GetUpTo(), hash)
	s.TrimAudit(c.GetTenant(), head.GetTrimmed()+1, c.GetUpTo())
	if head.GetIndexed() > head.GetTrimmed() {
		s.TrimAuditIndex(c.GetTenant(), head.GetTrimmed()+1, c.GetUpTo())
	}
	head.Trimmed = c.GetUpTo()
	s.chainAuditRow(c.GetTenant(), head, row)
	return command.Result{}
}

func (s step) trimAuditFeed(head *state.AuditHead, last uint64) command.Result {
	if last <= head.GetTrimmed() || last > head.GetSeq() {
		return reject(command.Invalid)
	}
	s.TrimAuditFeed(head, last)
	return command.Result{}
}

// indexAudit stores terms that the leader has worked out, so that Apply never depends on a JSON decoder.
func (s step) indexAudit(c *command.IndexAudit) command.Result {
	outside := func(row uint32) bool { return row >= state.AuditBlockRows }
	invalid := func(t *state.AuditTerm) bool {
		return len(t.GetTerm()) > maxPart || slices.ContainsFunc(t.GetRows(), outside)
	}
	if !validIDs(c.GetTenant()) || slices.ContainsFunc(c.GetTerms(), invalid) {
		return reject(command.Invalid)
	}

	head := s.AuditHead(c.GetTenant())
	last := s.AuditLine(c.GetTenant(), c.GetUpTo())
	if c.GetUpTo() != head.NextBlockEnd() || !bytes.HasSuffix(last, []byte(`"`+c.GetLastHash()+`"}`)) {
		return reject(command.Stale)
	}

	head.Indexed = c.GetUpTo()
	s.IndexAudit(c.GetTenant(), head, c.GetTerms())
	return command.Result{}
}
