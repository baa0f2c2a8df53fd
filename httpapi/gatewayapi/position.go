package gatewayapi

import (
	"bytes"
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/tokens"
)

// The hash that a gateway gets for a position is, in base64url:
//
//	hash of the event span | int64 cluster time of the span | tag
//
// The tag keeps a gateway from inventing a lost history. It also covers the number, the epoch and the credential's
// tenants, because a gateway with other tenants has received other events.
const (
	positionSize = state.SpanHashSize + 8
	tagSize      = 8
)

func positionTag(key *seal.Key, gw *caller, epoch, seq uint64, position []byte) [tagSize]byte {
	text := binary.BigEndian.AppendUint64(bytes.Clone(position), seq)
	text = binary.BigEndian.AppendUint64(text, epoch)
	return seal.ComputeTag(key, "position", append(text, strings.Join(gw.tenants, " ")...))
}

// hashAt returns the hash of the position seq for a gateway, or "" if the cluster has none.
func (a *api) hashAt(v *state.View, spanAt func(uint64) (*state.EventSpan, error), gw *caller, seq uint64) (string, error) {
	span, err := spanAt(seq)
	if span == nil {
		return "", err
	}
	key, err := a.Shared.NewestKey(v, tokens.KeyHash)
	if err != nil {
		return "", err
	}
	position := binary.BigEndian.AppendUint64(span.GetHash(), uint64(span.GetWrittenAt()))
	tag := positionTag(key, gw, v.Epoch(), seq, position)
	return base64.RawURLEncoding.EncodeToString(append(position, tag[:]...)), nil
}

// openHash returns the poll's position, or nil unless a node has given it to a gateway with these tenants.
func (a *api) openHash(v *state.View, gw *caller, q *pollRequest) (position *command.ReportLostHistory, err error) {
	raw, _ := base64.RawURLEncoding.DecodeString(q.hash)
	if len(raw) != positionSize+tagSize {
		return nil, nil
	}
	err = a.Shared.ForEachTrustedVersion(v, tokens.KeyHash, func(_ uint32, key *seal.Key) bool {
		tag := positionTag(key, gw, cmp.Or(q.epoch, v.Epoch()), q.since, raw[:positionSize])
		if subtle.ConstantTimeCompare(tag[:], raw[positionSize:]) == 1 {
			position = &command.ReportLostHistory{
				Gateway: cmp.Or(gw.gateway, q.instance), Seq: q.since,
				Hash: raw[:state.SpanHashSize], WrittenAt: int64(binary.BigEndian.Uint64(raw[state.SpanHashSize:])),
			}
		}
		return position == nil
	})
	return position, err
}

// checkHash refuses a poll whose position is not in the cluster's history. viewForPoll judges the numbers.
func (a *api) checkHash(ctx context.Context, gw *caller, q *pollRequest) error {
	if q.hash == "" {
		return nil
	}

	v, err := a.recentView(ctx)
	if err != nil {
		return a.outdatedError(ctx)
	}
	if q.isAheadOf(v) {
		if v, err = a.catchUp(ctx, q); err != nil {
			return a.outdatedError(ctx)
		}
	}
	if q.hasEpoch && q.epoch < v.Epoch() {
		return nil
	}

	position, err := a.openHash(v, gw, q)
	if err != nil {
		return err
	}
	span, err := v.SpanAt(q.since)
	switch {
	case err != nil:
		return a.outdatedError(ctx) // a restore has replaced the store
	case position == nil && q.isAheadOf(v):
		return divergedError(v) // the key of the tag may be among the lost writes
	case position == nil, span == nil && !q.isAheadOf(v):
		return compactedError(v)
	case bytes.Equal(span.GetHash(), position.GetHash()):
		return nil
	case q.since < resumedAt(v):
		return divergedError(v) // another gateway has shown this loss
	}
	return a.reportLostHistory(ctx, position)
}

// reportLostHistory lets the state machine judge a position that this node does not know.
func (a *api) reportLostHistory(ctx context.Context, position *command.ReportLostHistory) error {
	result, err := a.proposeForPoll(ctx, position)
	if err != nil || result.Err() != nil {
		return a.outdatedError(ctx)
	}
	a.Log.Error("the cluster has lost acknowledged writes: a gateway knows another history; see docs/operate/runbooks/KeyraftHistoryLost.md",
		"gateway", position.GetGateway(), "gateway_head", position.GetSeq(), "head", result.Seq)
	v, err := a.View(ctx, state.Stale)
	if err != nil {
		return err
	}
	return divergedError(v)
}

func divergedError(v *state.View) error {
	return positionError(v, fasthttp.StatusConflict, wire.Diverged, "the cluster's history does not contain this position; keep your revocations, load the snapshot and continue from its head")
}
