package state

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWithACredentialAListWaitsIfItAsksLessOfAToken(t *testing.T) {
	op := func(method, path string, scopes ...string) *Operation {
		return &Operation{Method: method, Path: path, Scopes: scopes}
	}
	all, files := op("", "/*", "read"), op("DELETE", "/files/*", "write")
	forUsers := &Operation{Path: "/me", UsersOnly: true, Scopes: []string{"read"}}
	tool := &Operation{Tool: "erase", Scopes: []string{"read", "write"}}
	api := &API{Scopes: []string{"read", "write"}, Operations: []*Operation{all, files, forUsers, tool}}

	for name, test := range map[string]struct {
		written []*Operation
		waits   bool
	}{
		"the same":               {[]*Operation{all, files, forUsers, tool}, false},
		"a narrower copy":        {[]*Operation{all, files, forUsers, tool, op("GET", "/models", "read")}, false},
		"a guard closed":         {[]*Operation{all, {Method: "DELETE", Path: "/files/*", Closed: true}, forUsers, tool}, false},
		"the widest dropped":     {[]*Operation{files, forUsers, tool}, false},
		"no scope":               {[]*Operation{all, op("DELETE", "/files/*"), forUsers, tool}, true},
		"a second scope will do": {[]*Operation{all, op("DELETE", "/files/*", "write", "read"), forUsers, tool}, true},
		"a guard dropped":        {[]*Operation{all, forUsers, tool}, true},
		"a guard passed by":      {[]*Operation{all, files, forUsers, tool, op("", "/files/{id}", "read")}, true},
		"machines too":           {[]*Operation{all, files, op("", "/me", "read"), tool}, true},
		"a tool needs less":      {[]*Operation{all, files, forUsers, {Tool: "erase", Scopes: []string{"read"}}}, true},
		"a tool's rule dropped":  {[]*Operation{all, files, forUsers}, true},
	} {
		assert.Equal(t, test.waits, api.operationsWait(test.written, true), name)
		assert.False(t, api.operationsWait(test.written, false), name)
	}
}
