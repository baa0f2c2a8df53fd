package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// checkSealFile returns an error if the sealing key was deleted from the data folder. The node does not
// write the key again, because an operator may have moved the key to a safer place on purpose.
func (s *Server) checkSealFile() error {
	if c := s.cfg.Seal; c.KeyFile != "" || c.KeyEnv != "" || len(c.KeyExec) > 0 {
		return nil
	}
	if _, err := os.Stat(filepath.Join(s.cfg.Data, sealKeyFile)); errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("the sealing key %s is missing from the data folder, and the next start needs it; put it back from your copy or from another node", sealKeyFile)
	}
	return nil
}
