package command

import "errors"

// Errors from submitting a command to the Raft log.
var (
	// ErrUnavailable means that the command was not applied, because no leader is reachable or the queue is
	// full. The caller may retry later.
	ErrUnavailable = errors.New("no leader is reachable, nothing was changed; try again shortly")
	// ErrOutcomeUnknown means that the proposal timed out and the command may or may not have been applied.
	ErrOutcomeUnknown = errors.New("the outcome is unknown; check the current state before you repeat the change")
)

// StoresResult reports whether the result of c is stored under its idempotency key. For an Audited command,
// it checks the wrapped command.
func StoresResult(c Command) bool {
	if a, ok := c.(*Audited); ok {
		return KindStoresResult(Kind(a.GetOf()))
	}
	return KindStoresResult(c.Kind())
}

// KindStoresResult reports whether results of this command kind are stored under their idempotency key. The
// other kinds detect retries themselves, are safe to repeat, or are stored briefly (see EncodeProposal).
func KindStoresResult(k Kind) bool {
	switch k {
	case KindIssueOpaque, KindConsume, KindRevoke, KindTermStart, KindClockAdvance, KindExpire, KindJoin, KindSetFeatureLevel,
		KindPutGatewayInstance, KindReportLostHistory, KindConfirmRefresh,
		KindPutSession, KindEndSession, KindDeleteConsent, KindRedeem, KindRotateRefresh, KindEndGrant, KindRecordAttempt,
		KindStartDevice, KindDecideDevice, KindPollDevice, KindStartBackchannel, KindDecideBackchannel,
		KindPollBackchannel, KindUseClient, KindRecordUses, KindRecordCounts, KindNoteKeySetUse, KindClaimSubject,
		KindPutProviderLogin, KindEndProviderLogin, KindRecheckProviderLogin, KindPutSignalStream, KindRecordSignal,
		KindRecordWebhookProgress, KindContinueAPIChange:
		return false
	}
	return true
}
