package server

import (
	"context"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
)

// updateIssuer gives the cluster this node's issuer, unless it has a configured one: a node with the wrong file must not change the
// tokens of all. With --dev and no issuer, the node that created the cluster uses its own URL.
func (s *Server) updateIssuer(ctx context.Context) error {
	want, fixed := s.cfg.Issuer, s.cfg.Issuer != ""
	if !fixed && s.cfg.Dev && s.creds.AdminToken != "" {
		want = s.url
	}
	c := s.node.LocalView().Cluster()
	if c.GetIssuerFixed() || want == "" || c.GetIssuer() == want && !fixed {
		if err := s.checkIssuer(); err != nil {
			s.log.Warn(err.Error())
		}
		return nil
	}

	r, err := s.node.Propose(ctx, &command.SetIssuer{Issuer: want, Fixed: fixed})
	if err != nil {
		s.log.Warn("the issuer could not be changed now", "issuer", want, "error", err)
		return nil
	}
	return r.Err()
}

// checkIssuer returns an error if the cluster's issuer is not the one in this node's configuration.
func (s *Server) checkIssuer() error {
	clusterIssuer := s.clusterIssuer()
	if s.cfg.Issuer == "" || clusterIssuer == "" || clusterIssuer == s.cfg.Issuer {
		return nil
	}
	return fmt.Errorf("this node is configured with the issuer %s, but the cluster uses %s; "+
		"correct the setting, or change the cluster's with 'keyraft operator set-issuer'", s.cfg.Issuer, clusterIssuer)
}

// listWarnings returns the problems that an operator should fix, although the node works.
func (s *Server) listWarnings() []string {
	warnings := slices.Clone(s.settings.ListWarnings())
	warnings = append(warnings, s.listSignerWarnings()...)
	warnings = append(warnings, s.rivals.ListWarnings()...)
	if err := s.checkIssuer(); err != nil {
		warnings = append(warnings, err.Error())
	}
	for _, err := range []error{s.node.CheckSpace(), s.checkSealFile(), s.checkHistory(), s.checkCopy(), s.checkOutage(), s.checkBackups()} {
		if err != nil {
			warnings = append(warnings, err.Error())
		}
	}
	return warnings
}
