package space

import (
	"bytes"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// worstLevelFor returns the worst level of disk space at which a node still proposes c. A command that is
// not listed here needs enough space.
func worstLevelFor(c command.Command) Level {
	switch c := c.(type) {
	case *command.Audited:
		if inner, err := c.DecodeInner(); err == nil {
			return worstLevelFor(inner)
		}
	case *command.RecordAttempt: // without the count, passwords could be guessed with no lockout
		return Full
	case *command.PutGatewayInstance, *command.ReportLostHistory: // a gateway accepts no token before these
		return Full
	case *command.AppendAudit: // a backup and a membership change begin with an audit row
		return Full
	case *command.RecordBackup: // without it, the schedule would repeat the backup
		return Full
	case *command.Consume: // a client with private_key_jwt needs this write to revoke a token or to get a JWT
		return lowIf(c.GetValueKind() == clientAssertionKind)
	case *command.UseClient: // a self-registered client needs this write now and then to get a JWT
		return Low
	case *command.ReserveKey: // it comes before the replacement of a secret
		return Low
	case *command.ConfirmRefresh: // without it, a thief's replay would pass for a retry
		return Low
	case *command.PutClient: // disabling revokes
		return lowIf(c.GetClient().GetDisabled())
	case *command.PutDocumentClient:
		return lowIf(c.GetRevoke())
	case *command.PutUser:
		return lowIf(c.GetUser().GetDisabled() || c.GetEndLogins())
	case *command.PutScimGroup:
		return lowIf(len(c.GetRemove()) > 0 || c.GetRelease())
	case *command.PutScimSource: // it replaces or disables a token
		return lowIf(c.GetExpect() != 0)
	case *command.ReviewAPIKeys, *command.ContinueAPIChange: // they finish revocations
		return Low
	case *command.PutSubscription:
		return lowIf(c.GetSubscription().IsBlock())
	case *command.PutWebhook: // it disables a webhook, or replaces its secret
		return lowIf(c.GetExpect() != 0)
	case *command.RecordWebhookProgress: // without it, the next leader would repeat all events since the disk filled
		return Low
	case *command.PutTenant:
		return lowIf(c.GetTenant().GetDisabled())
	}
	return lowIf(isEssential(c.Kind()))
}

// isReplay reports whether c presents a code or a refresh token that v knows as used. Such a command issues
// nothing, and may revoke the tokens of a thief.
func isReplay(v *state.View, c command.Command) bool {
	switch c := c.(type) {
	case *command.RotateRefresh:
		family, _ := v.RefreshFamily(c.GetTenant(), c.GetFamily())
		return family != nil && !bytes.Equal(family.GetHash(), c.GetPresented())
	case *command.Redeem:
		if c.GetRevokeOnReuse() {
			used, _ := v.ConsumedValue(c.GetAuthorization().GetTenant(), c.GetValueKind(), c.GetValueId())
			return used != nil
		}
	}
	return false
}

// clientAssertionKind is the kind of one-time value under which package clients records a client assertion.
const clientAssertionKind = "assertion"

func lowIf(essential bool) Level {
	if essential {
		return Low
	}
	return Enough
}

// isEssential reports whether commands of kind k free space, end access, or keep the cluster working.
func isEssential(k command.Kind) bool {
	switch k {
	case command.KindExpire, command.KindTrimAudit, command.KindEraseTenant, command.KindResetClock:
		return true // expiry
	case command.KindRevoke, command.KindEndSession, command.KindEndGrant, command.KindStopAgent, command.KindStopUserAgents,
		command.KindEndProviderLogin, command.KindSwitchProviderAccount, command.KindRecordSignal,
		command.KindDeleteClient, command.KindDeleteGateway, command.KindDeleteUser, command.KindDeleteRole,
		command.KindDeleteGroup, command.KindDeleteScope, command.KindDeleteConsent, command.KindDeleteCredential,
		command.KindDeleteCrossAppRule, command.KindDeleteOwnership, command.KindAssignSubject, command.KindWriteOffGatewayInstance,
		command.KindDeleteTrustedIssuer, command.KindDeleteInitialAccessToken, command.KindDeleteKeyManager,
		command.KindDeleteAPI, command.KindDeleteTenant, command.KindDeleteTenantToken, command.KindDeleteApplication,
		command.KindDeleteApplicationKey, command.KindDeleteUserStore, command.KindDeleteKerberosRealm,
		command.KindDeleteIdentityProvider, command.KindDeleteServiceProvider, command.KindDeleteScimSource,
		command.KindDeleteSubscription, command.KindDeletePlan, command.KindPurge, command.KindRevokeApplicationKey, command.KindDeleteWebhook,
		command.KindPutPendingChange, command.KindDeletePendingChange: // the deletion of a client at another server is queued
		return true // revocation
	case command.KindBootstrap, command.KindPutJoinToken, command.KindJoin, command.KindPutNode, command.KindRemoveNode:
		return true // membership
	case command.KindPutSigningKey, command.KindRotateSigningKey, command.KindDropSigningKey, command.KindPutClusterKey,
		command.KindReplaceKeys, command.KindRotateClusterKey, command.KindPutKeyManagerKeys, command.KindPutAdminToken, command.KindPutGateway,
		command.KindResealKeys:
		return true // keys
	}
	return false
}
