package server

import (
	"context"
	"encoding/json"

	"github.com/keyraft/keyraft/httpapi/adminapi"
	"github.com/keyraft/keyraft/internal/textfile"
	"github.com/keyraft/keyraft/server/process"
)

const topicCertificates = "certificates"

// answerCertificates lists the certificates that only this node knows.
func (s *Server) answerCertificates(context.Context, string, []byte) ([]byte, error) {
	id := s.node.ID()
	all := []adminapi.Expiring{{Kind: "node_certificate", ID: id, ExpiresAt: s.node.CertificateExpires().Unix(), Automatic: true}}
	if served := process.ServedCertificate(s.tls); served != nil {
		all = append(all, adminapi.DescribeCertificates("tls_certificate", id, served.Certificate...)...)
	}
	for kind, file := range map[string]string{"client_ca": s.cfg.TLS.ClientCAFile, "smtp_ca": s.cfg.SMTP.CAFile} {
		if text, err := textfile.ReadFile(file); err == nil {
			all = append(all, adminapi.DescribePEM(kind, id, text)...)
		}
	}
	return json.Marshal(all)
}

func (s *Server) collectCertificates(ctx context.Context) map[string][]adminapi.Expiring {
	return askEveryNode[[]adminapi.Expiring](ctx, s.node, askSettingsTimeout, topicCertificates, nil)
}
