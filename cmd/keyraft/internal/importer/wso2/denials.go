package wso2

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
)

// The types of deny policies that name a record.
const (
	denyUser        = "USER"
	denyApplication = "APPLICATION"
	denyAPI         = "API"
)

// denials holds the deny policies that are in force, as "TYPE value". An entry is true once a record of the export has met it.
type denials map[string]bool

// readDenial reads a row of AM_BLOCK_CONDITIONS, whose column with the value has one of two names.
func (m *migration) readDenial(t *importer.Table) {
	kind, value := t.GetKeyword("TYPE"), cmp.Or(t.Get("BLOCK_CONDITION"), t.Get("VALUE"))
	for _, bookkeeping := range []string{"CONDITION_ID", "DOMAIN", "UUID"} {
		t.Get(bookkeeping)
	}
	isOff := t.Get("ENABLED") != "" && !t.GetBool("ENABLED")
	if isOff || kind == "SUBSCRIPTION" { // that type repeats the status of a blocked subscription
		return
	}

	switch owner, name, _ := strings.Cut(value, ":"); kind {
	case denyUser:
		value = m.localName(value)
	case denyApplication:
		value = m.localName(owner) + ":" + name
	case denyAPI:
		value = strings.TrimSuffix(value, "/")
	}
	m.denials[denialOf(kind, value)] = false
}

func denialOf(kind, value string) string { return kind + " " + strings.ToLower(value) }

// covers reports whether a deny policy names this user, application or API.
func (d denials) covers(kind, value string) bool {
	_, found := d[denialOf(kind, value)]
	if found {
		d[denialOf(kind, value)] = true
	}
	return found
}

// namesUser is like covers, but leaves the policy to be reported, since the user herself may not be in the export.
func (d denials) namesUser(name string) bool {
	_, found := d[denialOf(denyUser, name)]
	return found
}

// noteDenials reports the deny policies that have not come along.
func (m *migration) noteDenials() {
	if m.files.DenyPolicies == "" && m.files.Applications != "" {
		m.NoteServerGap(product, "deny policies, because no file names them",
			"if WSO2 has any, import with --deny-policies, or disable those callers here")
	}
	for _, policy := range slices.Sorted(maps.Keys(m.denials)) {
		if !m.denials[policy] {
			m.NoteServerGap(product, fmt.Sprintf("the deny policy %.300s, which names no record of these files", policy),
				"disable that record here, or block that address at your proxy")
		}
	}
}
