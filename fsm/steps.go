package fsm

import (
	"fmt"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// applyCommand applies one command of a Raft log entry. It rejects a command that was proposed before the
// last restore from backup, or whose tenant is missing or being deleted. For a retry with the same
// idempotency key, it returns the stored result.
func (s step) applyCommand(h command.Header, e command.Envelope, c command.Command) command.Result {
	if e.Remember {
		if kept := s.StoredResult(e.Key); kept != nil {
			if string(kept.GetBody()) != string(e.Body[:]) {
				return command.Result{Reject: command.KeyReused}
			}
			return must(command.ParseResult(kept.GetResult()))
		}
	}
	if epoch := s.Epoch(); epoch != h.Epoch && e.Kind != command.KindTermStart && e.Kind != command.KindClockAdvance {
		return command.Result{Reject: command.EpochChanged}
	}
	if s.isTenantClosed(c) {
		return command.Result{Reject: command.NotFound}
	}

	r := s.execute(c)
	keepsResult := e.Remember && (r.Reject == command.Accepted || e.Brief)
	if !keepsResult {
		return r
	}

	ttl := command.ResultTTL
	if e.Brief {
		ttl = command.BriefResultTTL
	} else if e.Kind == command.KindReserveKey {
		ttl = command.SeedTTL
	}
	s.PutResult(e.Key, &state.Answered{
		Body: append([]byte(nil), e.Body[:]...), Result: r.AppendTo(nil), ExpiresAt: s.now + ttl.Milliseconds(),
	})
	return r
}

// execute runs a command of the log, and notes what its receipt must wait for.
func (s step) execute(c command.Command) command.Result {
	r := s.runSteps(c)
	s.noteEndedAccess(c)
	return r
}

// runSteps takes a command through the steps that every command passes: the common checks, its own handler, and then all that follows
// from its changes. A handler that acts through another command calls it too.
func (s step) runSteps(c command.Command) command.Result {
	if s.hasLoginEnded(c) {
		return command.Result{Reject: command.Stale}
	}
	if verdict := s.checkReferences(c); verdict != command.Accepted {
		return command.Result{Reject: verdict}
	}
	before, app := s.readRulesBefore(c)

	r := s.run(c)

	r = s.revokeLostScopes(c, r, before, app)
	if r.Reject != command.Accepted {
		s.publishChanges()
		return r
	}
	head := s.Head()
	s.updateSubscribers(c, before)
	s.reviewAPIKeysAfter(c, before)
	if r.Seq != 0 && s.Head() > head { // its receipt must cover these events too
		r.Seq = s.Head()
	}
	return r
}

// readRulesBefore returns what the later steps compare with: a view that keeps the roles, scopes and APIs as they are now if c can change
// them, and the application that c replaces, or nil.
func (s step) readRulesBefore(c command.Command) (before *state.View, app *state.Application) {
	before = &s.View
	if _, deletesAPI := c.(*command.DeleteAPI); deletesAPI || changesRules(c) {
		before = new(s.View)
	}
	if put, ok := c.(*command.PutApplication); ok && fitsKey(tenantOf(c), put.GetApplication().GetId()) {
		app = s.Application(tenantOf(c), put.GetApplication().GetId())
	}
	return before, app
}

// run calls the handler of a command.
func (s step) run(c command.Command) command.Result {
	switch c := c.(type) {
	case *command.Bootstrap:
		return s.bootstrapCluster(c)
	case *command.TermStart:
		return command.Result{} // a no-op that marks the start of a term
	case *command.ReserveKey:
		return command.Result{Generation: s.index}
	case *command.ClockAdvance:
		return s.clockAdvance(c)
	case *command.ResetClock:
		return s.resetClock(c)
	case *command.SetFeatureLevel:
		return s.setFeatureLevel(c)
	case *command.ContinueMigration:
		return s.continueMigration()
	case *command.ResumeCopy:
		return s.resumeCopy()
	case *command.SetIssuer:
		return s.setIssuer(c)
	case *command.PutTenant:
		return s.putTenant(c)
	case *command.PutClient:
		return s.putClient(c)
	case *command.EndLeakedSecrets:
		return s.endLeakedSecrets(c)
	case *command.DeleteClient:
		return s.deleteClient(c)
	case *command.PutAgent:
		return s.putAgent(c)
	case *command.StopAgent:
		return s.stopAgent(c)
	case *command.ResumeAgent:
		return s.resumeAgent(c)
	case *command.StopUserAgents:
		return s.stopUserAgents(c)
	case *command.IssueOpaque:
		return s.issueOpaque(c)
	case *command.Revoke:
		return s.revokeTarget(c)
	case *command.Consume:
		return s.consumeValue(c)
	case *command.PutSigningKey:
		return s.putSigningKey(c)
	case *command.RotateSigningKey:
		return s.rotateSigningKey(c)
	case *command.ReplaceKeys:
		return s.replaceKeys(c)
	case *command.DropSigningKey:
		return s.dropSigningKey(c)
	case *command.NoteKeySetUse:
		return s.noteKeySetUse(c)
	case *command.PutClusterKey:
		return s.putClusterKey(c)
	case *command.RotateClusterKey:
		return s.rotateClusterKey(c)
	case *command.ResealKeys:
		return s.resealKeys(c)
	case *command.Undelete:
		return s.undelete(c)
	case *command.Purge:
		return s.purge(c)
	case *command.PutJoinToken:
		return s.putJoinToken(c)
	case *command.Join:
		return s.joinNode(c)
	case *command.PutNode:
		return s.putNode(c)
	case *command.RemoveNode:
		return s.removeNode(c)
	case *command.PutGateway:
		return s.putGateway(c)
	case *command.DeleteGateway:
		return s.deleteGateway(c)
	case *command.PutGatewayInstance:
		return s.putGatewayInstance(c)
	case *command.WriteOffGatewayInstance:
		return s.writeOffGatewayInstance(c)
	case *command.ReportLostHistory:
		return s.reportLostHistory(c)
	case *command.PutAdminToken:
		return s.putAdminToken(c)
	case *command.RecordBackup:
		return s.recordBackup(c)
	case *command.Expire:
		return s.expireRows(c)
	case *command.PutUser:
		return s.putUser(c)
	case *command.DeleteUser:
		return s.deleteUser(c)
	case *command.RecordAttempt:
		return s.recordAttempt(c)
	case *command.PutRole:
		return s.putRole(c)
	case *command.ReleaseHolders:
		return s.releaseHolders(c)
	case *command.ReleaseScope:
		return s.releaseScope(c)
	case *command.DeleteRole:
		return s.deleteRole(c)
	case *command.PutGroup:
		return s.putGroup(c)
	case *command.DeleteGroup:
		return s.deleteGroup(c)
	case *command.PutScimSource:
		return s.putScimSource(c)
	case *command.DeleteScimSource:
		return s.deleteScimSource(c)
	case *command.PutScimGroup:
		return s.putScimGroup(c)
	case *command.PutScope:
		return s.putScope(c)
	case *command.DeleteScope:
		return s.deleteScope(c)
	case *command.PutSession:
		return s.putSession(c)
	case *command.EndSession:
		return s.endSession(c)
	case *command.PutConsent:
		return s.putConsent(c)
	case *command.DeleteConsent:
		return s.deleteConsent(c)
	case *command.PutCredential:
		return s.putCredential(c)
	case *command.DeleteCredential:
		return s.deleteCredential(c)
	case *command.UseCredential:
		return s.useCredential(c)
	case *command.JoinSession:
		return s.joinSession(c)
	case *command.Redeem:
		return s.redeemGrant(c)
	case *command.RotateRefresh:
		return s.rotateRefresh(c)
	case *command.ConfirmRefresh:
		return s.confirmRefresh(c)
	case *command.EndGrant:
		return s.endGrantCommand(c)
	case *command.StartDevice:
		return s.startDevice(c)
	case *command.DecideDevice:
		return s.decideDevice(c)
	case *command.PollDevice:
		return s.pollDevice(c)
	case *command.StartBackchannel:
		return s.startBackchannel(c)
	case *command.DecideBackchannel:
		return s.decideBackchannel(c)
	case *command.PollBackchannel:
		return s.pollBackchannel(c)
	case *command.PutWebhook:
		return s.putWebhook(c)
	case *command.DeleteWebhook:
		return s.deleteWebhook(c)
	case *command.ReplayWebhook:
		return s.replayWebhook(c)
	case *command.RecordWebhookProgress:
		return s.recordWebhookProgress(c)
	case *command.PutCrossAppRule:
		return s.putCrossAppRule(c)
	case *command.DeleteCrossAppRule:
		return s.deleteCrossAppRule(c)
	case *command.PutOwnership:
		return s.putOwnership(c)
	case *command.DeleteOwnership:
		return s.deleteOwnership(c)
	case *command.PutTrustedIssuer:
		return s.putTrustedIssuer(c)
	case *command.DeleteTrustedIssuer:
		return s.deleteTrustedIssuer(c)
	case *command.AssignSubject:
		return s.assignSubject(c)
	case *command.ClaimSubject:
		return s.claimSubject(c)
	case *command.PutInitialAccessToken:
		return s.putInitialAccessToken(c)
	case *command.RegisterClient:
		return s.registerClient(c)
	case *command.DeleteInitialAccessToken:
		return s.deleteInitialAccessToken(c)
	case *command.PutDocumentClient:
		return s.putDocumentClient(c)
	case *command.RecordUses:
		return s.recordUses(c)
	case *command.UseClient:
		return s.useClient(c)
	case *command.Audited:
		return s.runAudited(c)
	case *command.AppendAudit:
		return s.appendAudit(c)
	case *command.TrimAudit:
		return s.trimAudit(c)
	case *command.IndexAudit:
		return s.indexAudit(c)
	case *command.PutKeyManager:
		return s.putKeyManager(c)
	case *command.DeleteKeyManager:
		return s.deleteKeyManager(c)
	case *command.PutKeyManagerKeys:
		return s.putKeyManagerKeys(c)
	case *command.PutAPI:
		return s.putAPI(c)
	case *command.DeleteAPI:
		return s.deleteAPI(c)
	case *command.ContinueAPIChange:
		return s.continueAPIChange(c)
	case *command.PutPlan:
		return s.putPlan(c)
	case *command.DeletePlan:
		return s.deletePlan(c)
	case *command.ResetCount:
		return s.resetCount(c)
	case *command.RecordCounts:
		return s.recordCounts(c)
	case *command.RequestSubscription:
		return s.requestSubscription(c)
	case *command.PutSubscription:
		return s.putSubscription(c)
	case *command.DeleteSubscription:
		return s.deleteSubscription(c)
	case *command.PutAPIKey:
		return s.putAPIKey(c)
	case *command.ReviewAPIKeys:
		return s.reviewAPIKeys(c)
	case *command.PutUserStore:
		return s.putUserStore(c)
	case *command.DeleteUserStore:
		return s.deleteUserStore(c)
	case *command.PutKerberosRealm:
		return s.putKerberosRealm(c)
	case *command.DeleteKerberosRealm:
		return deleteProvider(s, c.GetTenant(), c.GetName(), c.GetExpect(), s.KerberosRealm, s.DeleteKerberosRealm)
	case *command.PutApplication:
		return s.putApplication(c)
	case *command.DeleteApplication:
		return s.deleteApplication(c)
	case *command.PutApplicationKey:
		return s.putApplicationKey(c)
	case *command.DeleteApplicationKey:
		return s.deleteApplicationKey(c)
	case *command.RevokeApplicationKey:
		return s.revokeApplicationKey(c)
	case *command.DecideShare:
		return s.decideShare(c)
	case *command.PutPendingChange:
		return s.putPendingChange(c)
	case *command.DeletePendingChange:
		return s.deletePendingChange(c)
	case *command.PutIdentityProvider:
		return s.putIdentityProvider(c)
	case *command.DeleteIdentityProvider:
		return s.deleteIdentityProvider(c)
	case *command.PutProviderLogin:
		return s.putProviderLogin(c)
	case *command.EndProviderLogin:
		return s.endProviderLogin(c)
	case *command.RecheckProviderLogin:
		return s.recheckProviderLogin(c)
	case *command.SwitchProviderAccount:
		return s.switchProviderAccount(c)
	case *command.PutSignalStream:
		return s.putSignalStream(c)
	case *command.RecordSignal:
		return s.recordSignal(c)
	case *command.PutServiceProvider:
		return s.putServiceProvider(c)
	case *command.DeleteServiceProvider:
		return s.deleteServiceProvider(c)
	case *command.DeleteTenant:
		return s.deleteTenant(c)
	case *command.EraseTenant:
		return s.eraseTenant(c)
	case *command.PutTenantToken:
		return s.putTenantToken(c)
	case *command.DeleteTenantToken:
		return s.deleteTenantToken(c)
	default:
		state.Abort(fmt.Errorf("no rule for kind %d", c.Kind()))
		return command.Result{}
	}
}
