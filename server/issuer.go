package server

import (
	"fmt"
	"slices"
)

// checkIssuer returns an error if the cluster's issuer is not the one in this node's configuration. Another
// node has then changed the issuer, and this node would change it back at its next start.
func (s *Server) checkIssuer() error {
	clusterIssuer := s.clusterIssuer()
	if s.cfg.Issuer == "" || clusterIssuer == "" || clusterIssuer == s.cfg.Issuer {
		return nil
	}
	return fmt.Errorf("this node is configured with the issuer %s, but the cluster uses %s; set the same issuer on every node", s.cfg.Issuer, clusterIssuer)
}

// listWarnings returns the problems that an operator should fix, although the node works.
func (s *Server) listWarnings() []string {
	warnings := slices.Clone(s.settings.ListWarnings())
	warnings = append(warnings, s.listSignerWarnings()...)
	warnings = append(warnings, s.rivals.ListWarnings()...)
	if err := s.checkIssuer(); err != nil {
		warnings = append(warnings, err.Error())
	}
	for _, err := range []error{s.node.CheckSpace(), s.checkSealFile(), s.checkHistory(), s.checkOutage(), s.checkBackups()} {
		if err != nil {
			warnings = append(warnings, err.Error())
		}
	}
	return warnings
}
