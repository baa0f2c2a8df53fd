package keymanagers

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
)

// Input types of the settings that a key manager connector declares.
const (
	KindText     = "text"
	KindURL      = "url"
	KindSelect   = "select"   // one of Values
	KindMultiple = "multiple" // some of Values
	KindFlag     = "flag"
	KindNumber   = "number"
)

// MaxSetting limits one value of a setting, in bytes. A private key fits.
const MaxSetting = 16 << 10

// NeedsConnector reports whether m enables a feature for which Keyraft must call that key manager's API.
func NeedsConnector(m *state.KeyManager) bool {
	managesClients := m.GetRegistration() || m.GetOutOfBand()
	return managesClients || m.GetTokenGeneration() || findIntrospectionUse(m) != ""
}

// NeedsConnection reports whether the connector of this type can do nothing without connection settings.
func (r *Registry) NeedsConnection(kind string) bool {
	vendor, _ := r.Vendor(kind)
	return slices.ContainsFunc(vendor.Connection, func(f Field) bool { return f.Required && len(f.Default) == 0 })
}

// admitConnection validates m's connection settings against the vendor's field definitions and encrypts the
// secrets. Omitted secrets are copied from old. It also builds the connector to detect missing settings.
func (r *Registry) admitConnection(v *state.View, old, m *state.KeyManager) error {
	vendor, _ := r.Vendor(m.GetType())
	for _, s := range m.GetConnection() {
		if !slices.ContainsFunc(vendor.Connection, func(f Field) bool { return f.Name == s.GetName() }) {
			return validation.Errorf("connection."+s.GetName(), "%s has no such field; the list of key manager types names its fields", vendor.DisplayName)
		}
	}

	settings, admitted := Settings{}, []*state.ConnectorSetting(nil)
	for _, f := range vendor.Connection {
		values, err := r.admitSetting(v, old, m, f)
		if err != nil {
			return err
		}
		if len(values) == 0 {
			continue
		}

		settings[f.Name] = values
		s := &state.ConnectorSetting{Name: f.Name, Values: values}
		if f.Secret {
			if s.Sealed, err = r.sealUnlessKept(v, old, m, f.Name, values); err != nil {
				return err
			}
			s.Values = nil
		}
		admitted = append(admitted, s)
	}
	m.Connection = admitted

	if _, err := settings.PrivateKey(); err != nil && !vendor.Foreign {
		return err
	}
	if vendor.Foreign && len(m.GetTls().GetClientCertificate()) > 0 {
		return validation.Errorf("client_certificate", "a plug-in makes its own calls; give it the certificate in one of its connection fields")
	}

	if NeedsConnector(m) {
		connector, err := r.buildConnector(v, vendor, m, settings)
		if err != nil {
			return err
		}
		if err := checkAbilities(m, connector); err != nil {
			return err
		}
	}
	return r.checkConstraints(v, old, m)
}

// SettingOf returns the connection setting of m with this name, or nil.
func SettingOf(m *state.KeyManager, name string) *state.ConnectorSetting {
	all := m.GetConnection()
	i := slices.IndexFunc(all, func(s *state.ConnectorSetting) bool { return s.GetName() == name })
	if i < 0 {
		return nil
	}
	return all[i]
}

// admitSetting validates the connection setting f of key manager m and returns its plaintext values, or nil
// if it is unset. old is the key manager before the update, or nil. An omitted secret keeps its old value.
func (r *Registry) admitSetting(v *state.View, old, m *state.KeyManager, f Field) ([]string, error) {
	at := "connection." + f.Name
	input, before := SettingOf(m, f.Name), SettingOf(old, f.Name)
	values := input.GetValues()
	switch {
	case input == nil && f.Secret && before != nil:
		return r.carryOverSecret(v, old, m, before)
	case input == nil:
		values = f.Default
	}

	values = slices.DeleteFunc(slices.Clone(values), func(s string) bool { return s == "" })
	if len(values) == 0 {
		if f.Required && NeedsConnector(m) {
			return nil, validation.Errorf(at, "%s is needed: %s", f.displayLabel(), f.requiredHint())
		}
		return nil, nil
	}

	if f.Fixed && before != nil && !f.Secret && !slices.Equal(before.GetValues(), values) {
		return nil, validation.Errorf(at, "it can't be changed after creation; create another key manager")
	}
	return values, r.checkField(at, f, values)
}

func (f Field) displayLabel() string {
	return cmp.Or(f.Label, f.Name)
}

func (f Field) requiredHint() string {
	if f.Help != "" {
		return f.Help
	}
	return "the connector can't work without it"
}

// checkField validates values against the field definition f. `at` is the field's name in errors. Errors
// never quote a value, because it may be secret.
func (r *Registry) checkField(at string, f Field, values []string) error {
	takesList := f.Multiple || f.Kind == KindMultiple
	if len(values) > MaxList || len(values) > 1 && !takesList {
		return validation.Errorf(at, "one value is expected")
	}
	for _, value := range values {
		if len(value) > MaxSetting {
			return validation.Errorf(at, "at most %d bytes", MaxSetting)
		}
		switch {
		case len(f.Values) > 0 && !slices.Contains(f.Values, value):
			return validation.Errorf(at, "one of %s", strings.Join(f.Values, ", "))
		case f.Kind == KindURL:
			if err := r.CheckURL(at, value, true); err != nil {
				return err
			}
		case f.Kind == KindFlag && value != "true" && value != "false":
			return validation.Errorf(at, "true or false")
		case f.Kind == KindNumber && !isInteger(value):
			return validation.Errorf(at, "a whole number is expected")
		}
	}
	return nil
}

func isInteger(s string) bool {
	_, err := strconv.ParseInt(s, 10, 64)
	return err == nil
}

// Kinds of constraints that an administrator can put on the OAuth client settings that developers choose at a
// key manager.
const (
	ConstraintMax   = "max"
	ConstraintMin   = "min"
	ConstraintRange = "range" // two values
	ConstraintRegex = "regex" // must match the whole value
	ConstraintEnum  = "enum"
)

// checkConstraints validates the limits that m puts on developers' client settings, at most one per field.
func (r *Registry) checkConstraints(_ *state.View, _, m *state.KeyManager) error {
	vendor, known := r.Vendor(m.GetType())
	for i, c := range m.GetConstraints() {
		at := "constraints." + c.GetField()
		if known && !slices.ContainsFunc(vendor.Application, func(f Field) bool { return f.Name == c.GetField() }) {
			return validation.Errorf(at, "%s has no such application field; the list of key manager types names its fields", vendor.DisplayName)
		}
		if slices.ContainsFunc(m.GetConstraints()[:i], func(o *state.FieldConstraint) bool { return o.GetField() == c.GetField() }) {
			return validation.Errorf(at, "the field is listed twice")
		}
		if err := checkConstraint(at, c); err != nil {
			return err
		}
	}
	return nil
}

func checkConstraint(at string, c *state.FieldConstraint) error {
	values := c.GetValues()
	counts := map[string]int{ConstraintMax: 1, ConstraintMin: 1, ConstraintRange: 2, ConstraintRegex: 1}
	want, known := counts[c.GetKind()]
	switch {
	case c.GetKind() == ConstraintEnum:
		if len(values) == 0 {
			return validation.Errorf(at, "name the values that are allowed")
		}
		return CheckNameList(at, values, MaxSetting)
	case !known:
		return validation.Errorf(at, "the kind is %s, %s, %s, %s or %s", ConstraintMax, ConstraintMin,
			ConstraintRange, ConstraintRegex, ConstraintEnum)
	case len(values) != want:
		return validation.Errorf(at, "%s needs %d value(s)", c.GetKind(), want)
	case c.GetKind() == ConstraintRegex:
		if _, err := regexp.Compile(AnchorPattern(values[0])); err != nil || len(values[0]) > maxPattern {
			return validation.Errorf(at, "an RE2 pattern of the whole value is needed, of at most %d bytes", maxPattern)
		}
		return nil
	}

	for _, value := range values {
		if !isInteger(value) {
			return validation.Errorf(at, "a whole number is expected")
		}
	}
	if want == 2 && compare(values[0], values[1]) > 0 {
		return validation.Errorf(at, "the smallest value comes first")
	}
	return nil
}

func compare(a, b string) int {
	x, _ := strconv.ParseInt(a, 10, 64)
	y, _ := strconv.ParseInt(b, 10, 64)
	switch {
	case x < y:
		return -1
	case x > y:
		return 1
	}
	return 0
}

// ResolveSettings validates a developer's settings against the connector's declaration and the
// administrator's constraints, and returns the effective settings. Omitted fields get their defaults, clamped
// to the constraints. The error is a *validation.FieldError for a field of additional_properties.
func (r *Registry) ResolveSettings(v *state.View, m *state.KeyManager, input Settings) (Settings, error) {
	const at = "additional_properties."
	vendor, ok := r.Vendor(m.GetType())
	if !ok {
		return nil, validation.Errorf("key_manager", "this node has no connector %s", m.GetType())
	}

	input = maps.Clone(input)
	for _, f := range vendor.Application {
		if values := input[f.Also]; f.Also != "" && values != nil && input[f.Name] == nil {
			input[f.Name] = values
			delete(input, f.Also)
		}
	}
	for name := range input {
		if !slices.ContainsFunc(vendor.Application, func(f Field) bool { return f.Name == name }) {
			return nil, validation.Errorf(at+name, "%s has no such field", vendor.DisplayName)
		}
	}

	out := Settings{}
	for _, f := range vendor.Application {
		values := input[f.Name]
		if len(values) == 0 && f.Name == AuthMethod && m.GetType() == GenericType {
			values = SettingOf(m, AuthMethod).GetValues()
		}
		if len(values) == 0 {
			values = f.Default
		}
		if len(values) == 0 {
			if f.Required {
				return nil, validation.Errorf(at+f.Name, "%s is needed: %s", f.displayLabel(), f.requiredHint())
			}
			if vendor.Unset != nil && len(m.GetConstraints()) > 0 {
				values = constrainDefault(m.GetConstraints(), f, vendor.Unset(v, m.GetTenant(), out)[f.Name])
			}
			if len(values) == 0 {
				continue
			}
		}

		if err := r.checkField(at+f.Name, f, values); err != nil {
			return nil, err
		}
		if err := enforceConstraint(at+f.Name, m.GetConstraints(), f.Name, values); err != nil {
			return nil, err
		}
		out[f.Name] = values
	}
	return out, nil
}

// constrainDefault returns the default values of the client setting f, adjusted to fit f's constraint in
// `all`. For example, it clamps a number. It returns nil if no adjustment is needed. A default that cannot be
// adjusted is returned unchanged and fails validation later.
func constrainDefault(all []*state.FieldConstraint, f Field, defaults []string) []string {
	i := slices.IndexFunc(all, func(c *state.FieldConstraint) bool { return c.GetField() == f.Name })
	if i < 0 || len(defaults) == 0 || enforceConstraint("", all, f.Name, defaults) == nil {
		return nil
	}
	limits := all[i].GetValues()
	switch kind := all[i].GetKind(); {
	case kind == ConstraintRange && exceedsLimit(defaults[0], limits[1]):
		return limits[1:]
	case kind == ConstraintMax, kind == ConstraintMin, kind == ConstraintRange, f.Kind == KindFlag && kind == ConstraintEnum:
		return limits[:1]
	}
	return defaults
}

// neverExpires is the value of a token lifetime setting that means the tokens never expire.
const neverExpires = "-1"

// exceedsLimit reports whether a numeric setting is greater than limit. "-1" (never expires) is infinite.
func exceedsLimit(value, limit string) bool {
	return limit != neverExpires && (value == neverExpires || compare(value, limit) > 0)
}

func enforceConstraint(at string, all []*state.FieldConstraint, field string, values []string) error {
	i := slices.IndexFunc(all, func(c *state.FieldConstraint) bool { return c.GetField() == field })
	if i < 0 {
		return nil
	}
	limits := all[i].GetValues()
	for _, value := range values {
		kind := all[i].GetKind()
		if kind != ConstraintEnum && kind != ConstraintRegex && !isInteger(value) {
			return validation.Errorf(at, "a whole number is expected")
		}
		switch {
		case kind == ConstraintMax && exceedsLimit(value, limits[0]):
			return validation.Errorf(at, "your administrator allows at most %s", limits[0])
		case kind == ConstraintMin && value != neverExpires && compare(value, limits[0]) < 0:
			return validation.Errorf(at, "your administrator allows no less than %s", limits[0])
		case kind == ConstraintRange && (compare(value, limits[0]) < 0 || compare(value, limits[1]) > 0):
			return validation.Errorf(at, "your administrator allows %s to %s", limits[0], limits[1])
		case kind == ConstraintEnum && !slices.Contains(limits, value):
			return validation.Errorf(at, "your administrator allows one of %s", strings.Join(limits, ", "))
		case kind == ConstraintRegex && !regexp.MustCompile(AnchorPattern(limits[0])).MatchString(value):
			return validation.Errorf(at, "your administrator allows only values that match %s", limits[0])
		}
	}
	return nil
}
