package server

import (
	"context"

	"github.com/keyraft/keyraft/keymanagers/connectors/plugin"
	"github.com/keyraft/keyraft/server/config"
)

// startPlugins starts the connector plug-ins. A plug-in that fails to start is logged and skipped, which
// affects only its key managers.
func (s *Server) startPlugins(ctx context.Context) error {
	programs, err := plugin.ParsePrograms(s.cfg.ConnectorPlugins)
	if err != nil {
		return config.NewError("connector_plugins", err.Error(), "write NAME=/PATH@sha256:HEX, as sha256sum prints it")
	}
	proxy, err := s.cfg.ForwardProxy()
	if err != nil {
		return err
	}
	for i := range programs {
		programs[i].Env = proxy.Environ()
	}
	host, errs := plugin.Load(ctx, programs)
	for _, err := range errs {
		s.log.Error("a connector plug-in failed to start and is skipped; fix it and restart this node", "err", err)
	}
	s.plugins = host
	return nil
}
