package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/textfile"
)

// Origin identifies the source of a setting's value.
type Origin string

// The sources of a value, in order of precedence.
const (
	FromFlag    Origin = "flag"
	FromEnv     Origin = "env"
	FromFile    Origin = "file"
	FromDefault Origin = "default"
)

// Sources specifies where to load settings from. The zero value yields the defaults.
type Sources struct {
	File  string                           // path of the YAML file; "" for none
	Env   func(name string) (string, bool) // os.LookupEnv; nil for none. An empty variable counts as unset
	Flags map[string]string                // by Field.Flag, only those that were given; lists joined by commas
}

// Setting is the effective value of one setting and its source, for `config show`.
type Setting struct {
	Field
	Value  string // in environment variable syntax, with secrets hidden
	Origin Origin
	Where  string // "keyraft.yaml:12", "environment KEYRAFT_ISSUER", "flag --issuer" or "default"
}

// Settings lists the effective value and source of each setting, in the order of docs/reference/configuration.md.
type Settings []Setting

// Locate returns a copy of the *Error err that says where the invalid setting was defined. It returns err
// unchanged if err has another type or already has a location.
func (s Settings) Locate(err error) error {
	var configErr *Error
	if !errors.As(err, &configErr) || configErr.Where != "" {
		return err
	}
	for _, key := range append([]string{configErr.Key}, configErr.relatedKeys...) {
		if i := slices.IndexFunc(s, func(st Setting) bool { return st.Key == key && st.Origin != FromDefault }); i >= 0 {
			located := *configErr
			located.Where = s[i].Where
			return &located
		}
	}
	return err
}

// IsSet reports whether key was set by a flag, a variable or the file.
func (s Settings) IsSet(key string) bool {
	return slices.ContainsFunc(s, func(st Setting) bool { return st.Key == key && st.Origin != FromDefault })
}

// Load reads and validates the configuration of a node. Any error has the type Errors. Settings lists the
// value and source of each setting, and is returned even with an error.
func Load(s Sources) (Config, Settings, error) {
	var c Config
	settings, errs := load(reflect.ValueOf(&c).Elem(), serverSchema(), s)
	c.fillDefaults(settings)
	return c, settings, check(errs, settings, c.Validate)
}

// LoadGateway reads and validates the gateway's configuration. Settings tells where each value came from.
func LoadGateway(s Sources) (Gateway, Settings, error) {
	var g Gateway
	settings, errs := load(reflect.ValueOf(&g).Elem(), gatewaySchema(), s)
	return g, settings, check(errs, settings, g.Validate)
}

// Check calls validate, and adds to each of its errors where the setting was defined.
func (s Settings) Check(validate func() error) error { return check(nil, s, validate) }

// check calls validate and returns its errors together with the parse errors in errs, or nil if there are
// none. It omits validation errors for settings that already have an error.
func check(errs Errors, settings Settings, validate func() error) error {
	if ruleErrs, ok := errors.AsType[Errors](validate()); ok {
		for _, e := range ruleErrs {
			if slices.ContainsFunc(errs, func(old *Error) bool { return old.Key == e.Key }) {
				continue
			}
			if located, ok := errors.AsType[*Error](settings.Locate(e)); ok {
				errs = append(errs, located)
			}
		}
	}
	if len(errs) == 0 {
		return nil
	}
	return errs
}

// load fills the configuration struct dst from the sources.
func load(dst reflect.Value, s schema, src Sources) (Settings, Errors) {
	var errs Errors
	inFile := map[string]fileValue{}
	if src.File != "" {
		inFile, errs = readFile(src.File, s)
	}

	settings := make(Settings, 0, len(s.settings))
	for _, st := range s.settings {
		field := dst.FieldByIndex(st.index)
		out := Setting{Field: st.Field, Origin: FromDefault, Where: string(FromDefault)}
		take := func(text string, origin Origin, where string) {
			v, err := st.parse(text)
			if err != nil {
				problem, fix := quoteProblem(st, text, err)
				errs = append(errs, &Error{Where: where, Key: st.Key, Problem: problem, Fix: fix})
				return
			}
			field.Set(v)
			out.Origin = origin
			out.Where = where
		}

		if st.Default != "" {
			take(st.Default, FromDefault, string(FromDefault))
		}
		if name, text := findCommonVariable(src, st.Key); text != "" {
			take(text, FromEnv, "environment "+name)
		}
		if v, ok := inFile[st.Key]; ok {
			field.Set(v.value)
			out.Origin = FromFile
			out.Where = v.where
		}
		if src.Env != nil {
			if text, ok := src.Env(st.Env); ok && text != "" {
				take(text, FromEnv, "environment "+st.Env)
			}
		}
		if text, ok := src.Flags[st.Flag]; ok {
			take(text, FromFlag, "flag --"+st.Flag)
		}

		out.Value = format(field)
		settings = append(settings, out)
	}
	return settings, errs
}

func readFile(path string, s schema) (map[string]fileValue, Errors) {
	text, err := readBounded(path)
	if err != nil {
		if errors.Is(err, textfile.ErrTooLarge) {
			return nil, Errors{{Where: path, Problem: "is larger than 1 MiB", Fix: "name a configuration file"}}
		}

		fix := "name a text file"
		if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
			fix = "make it readable for this user"
			err = pathErr.Err // Where already contains the path
		}
		if errors.Is(err, fs.ErrNotExist) {
			fix = "name an existing file; 'keyraft config example' prints one"
		}
		return nil, Errors{{Where: path, Problem: "can't be read: " + err.Error(), Fix: fix}}
	}
	return parseYAML(path, text, s)
}

func readBounded(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // only read
	return textfile.Read(f, maxFile)
}

// UnknownEnv returns a warning for each KEYRAFT_ variable in environ ("NAME=value") that is not a setting.
// These are not errors, because Kubernetes sets variables such as KEYRAFT_PORT for a service of that name.
func UnknownEnv(environ []string) []string {
	known := []string{
		"KEYRAFT_ADDR", "KEYRAFT_TOKEN", "KEYRAFT_CACERT", "KEYRAFT_TENANT", "KEYRAFT_CLIENT_ID", "KEYRAFT_CLIENT_SECRET",
		"KEYRAFT_CONFIG", "KEYRAFT_GATEWAY_CONFIG",
		"KEYRAFT_REQUIRE", "KEYRAFT_BIN", "KEYRAFT_SEEDS", "KEYRAFT_TEST_LOG", "KEYRAFT_SUITE", "KEYRAFT_E2E_KEEP", // for tests
	}
	for _, f := range append(ServerFields(), GatewayFields()...) {
		known = append(known, f.Env)
	}
	var out []string
	for _, pair := range environ {
		name, _, _ := strings.Cut(pair, "=")
		if !strings.HasPrefix(name, "KEYRAFT_") || slices.Contains(known, name) {
			continue
		}
		line := fmt.Sprintf("environment %s is not a setting", truncateLine(name))
		if best := ClosestMatch(name, known); best != "" {
			line += "; did you mean " + best + "?"
		}
		out = append(out, line)
	}
	slices.Sort(out)
	return out
}
