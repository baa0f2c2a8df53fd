package fsm

import "github.com/keyraft/keyraft/fsm/command"

// A cluster that is restored from another's backup is a copy. The original may still run, as during a rehearsal, so a copy does
// nothing by itself in the original's name until an operator resumes it (ADR 18).

// copyLevel is the feature level from which a cluster can be marked as a copy.
const copyLevel = 3

// makesCopy reports whether the restored cluster is a copy.
func (r *restore) makesCopy() bool {
	switch {
	case r.plan.Replace:
		return false
	case r.header.Cluster == r.running.Cluster().GetId() && !r.isOwnPast: // it returns to an earlier history of its own
		return r.backup.Cluster().GetIsCopy()
	case r.isKnown:
		return r.running.Cluster().GetIsCopy()
	}
	return true
}

// silenceCopy marks the cluster as a copy, or takes that mark away.
func (r *restore) silenceCopy() {
	c := cloneOf(r.Cluster())
	c.IsCopy = r.makesCopy()
	switch {
	case !c.GetIsCopy():
	case r.running.Counters().Level < copyLevel:
		r.disableWebhooks()
		return
	default:
		r.warn("this cluster is a copy, and silent: it sends no webhooks, reads no signals, and leaves key managers alone; " +
			"if it replaces the original, restore with the option replace, or run 'keyraft operator resume' afterwards")
	}
	r.PutCluster(c)
}

// disableWebhooks is what a cluster below copyLevel can do in place of the mark.
func (r *restore) disableWebhooks() {
	r.warn("below feature level %d, a copy goes on reading the original's signals and changing its clients at key managers; "+
		"for a rehearsal, start the cluster with open_feature_level", copyLevel)
	for _, w := range must(r.backup.AllWebhooks()) {
		if !w.GetDisabled() {
			w.Disabled = true
			r.PutWebhook(w)
			r.warn("the webhook %s of the tenant %s is disabled; enable it if this cluster replaces the original", w.GetName(), w.GetTenant())
		}
	}
}

// resumeCopy lets a copy act. It changes nothing in any other cluster.
func (s step) resumeCopy() command.Result {
	if c := s.Cluster(); c.GetIsCopy() {
		c = cloneOf(c)
		c.IsCopy = false
		s.PutCluster(c)
	}
	return command.Result{}
}
