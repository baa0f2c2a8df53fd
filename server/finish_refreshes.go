package server

import "context"

// finishRefreshes records the refresh tokens that the last requests have handed out, and those that their rechecks have got.
func (s *Server) finishRefreshes(ctx context.Context) {
	for _, finish := range []func(context.Context){s.services.Pipeline.FlushConfirmations, s.services.providerLogins.Stop} {
		brief, cancel := context.WithTimeout(ctx, s.cfg.ShutdownTimeout/10)
		finish(brief)
		cancel()
	}
}
