package wso2

import (
	"archive/zip"
	"context"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
)

const (
	projectFile = "api.yaml"
	unlimited   = "Unlimited"
)

// timeUnits has the seconds in each unit of a tier.
var timeUnits = map[string]int64{
	"sec": importer.Second, "min": importer.Minute, "hour": importer.Hour, "day": importer.Day, "week": 7 * importer.Day,
	"month": importer.Month, "year": importer.Year,
}

// convertTier converts a row of AM_POLICY_SUBSCRIPTION.
func convertTier(t *importer.Table) *importer.Row {
	var windows []importer.Window
	known := t.GetKeyword("QUOTA_TYPE") == "REQUESTCOUNT"
	add := func(count, length, unit string) {
		calls, errCalls := strconv.ParseInt(count, 10, 32)
		units, errUnits := strconv.ParseInt(length, 10, 32)
		seconds := units * timeUnits[strings.TrimSuffix(strings.ToLower(unit), "s")]
		known = known && errCalls == nil && errUnits == nil && calls > 0 && seconds > 0
		if known {
			windows = append(windows, importer.Window{Calls: calls, Seconds: seconds})
		}
	}

	quota, length, unit := t.GetDigits("QUOTA"), t.GetDigits("UNIT_TIME"), t.Get("TIME_UNIT")
	enforced := t.Get("STOP_ON_QUOTA_REACH") == "" || t.GetBool("STOP_ON_QUOTA_REACH")
	if enforced && quota != "-1" && quota != "2147483647" { // both stand for no limit
		add(quota, length, unit)
	}
	if burst, unit := t.GetDigits("RATE_LIMIT_COUNT"), t.Get("RATE_LIMIT_TIME_UNIT"); !slices.Contains([]string{"", "0", "-1"}, burst) {
		add(burst, "1", unit)
	}

	plan, isExact := importer.FitPlan(windows)
	r := plan.NewRow(t.Get("NAME"))
	r.Line = t.Line
	if !known {
		r.Refuse("it does not limit a number of requests in a known time", "create a plan of this name, and import again")
	} else if !isExact {
		r.NoteInexactPlan(plan)
	}
	return r
}

// project is the api.yaml of an API that apictl has exported.
type project struct {
	*importer.Row
	document string
	inWSO2   importer.API // its name, version, context and backend there
	here     importer.API
}

// readProjects reads the projects in a folder and below it, whether they are unpacked or not.
func readProjects(folder string) (all []*project, err error) {
	if folder == "" {
		return nil, nil
	}

	err = filepath.WalkDir(folder, func(name string, entry fs.DirEntry, err error) error {
		var text string
		switch {
		case err != nil:
			return err
		case entry.Name() == projectFile:
			text, err = readProject(apiimport.ReadBelow(filepath.Dir(name)))
		case filepath.Ext(name) == ".zip" && !entry.IsDir():
			text, err = readArchive(name)
		default:
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		all = append(all, newProject(name, text))
		return nil
	})

	if err != nil {
		return nil, usage.Errorf("%v; name the folder that 'apictl export apis' has written", err)
	}
	if len(all) == 0 {
		return nil, usage.Errorf("%s has no api.yaml; name the folder that 'apictl export apis' has written", folder)
	}
	return all, nil
}

func readArchive(name string) (string, error) {
	archive, err := zip.OpenReader(name)
	if err != nil {
		return "", err
	}
	defer func() { _ = archive.Close() }() // only read
	found, err := fs.Glob(archive, path.Join("*", projectFile))
	if err != nil || len(found) != 1 {
		return "", fmt.Errorf("it does not hold one folder with an %s", projectFile)
	}
	folder, err := fs.Sub(archive, path.Dir(found[0]))
	if err != nil {
		return "", err
	}
	return readProject(apiimport.ReadFrom(folder))
}

// readProject returns the document that describes the project in a folder.
func readProject(read apiimport.ReadFunc) (string, error) {
	text, err := read(projectFile)
	if err != nil {
		return "", err
	}
	return apiimport.AttachDefinition(string(text), read)
}

func newProject(file, document string) *project {
	p := &project{Row: &importer.Row{Name: file}, document: document}
	_, err := apiimport.Convert(document, func(h apiimport.Heading) map[string]string {
		p.inWSO2 = importer.API{Name: h.Name, Version: h.Settings["version"], Context: h.Settings["context"], Backend: h.Settings["backend"]}
		p.Name = h.Name + ":" + p.inWSO2.Version
		return nil
	})
	if err != nil {
		p.Refuse(err.Error(), importer.FixSource)
	}
	return p
}

// adviceForImport fits the advice in a document's notes to this command, which has no options for single APIs.
var adviceForImport = strings.NewReplacer(
	"use the option schemes ", "unzip the project and run 'keyraft api import FOLDER' with --scheme ",
	"backend_credential_file", "backend_credential_file; see docs/guides/apis/reverse-proxy.md",
)

// importAPIs imports the projects one by one, because the name of a version depends on those before it.
func importAPIs(ctx context.Context, m *importer.Importer, projects []*project) error {
	existing, err := m.ListAPIs(ctx)
	if err != nil {
		return err
	}
	var own []string
	for _, p := range projects {
		own = append(own, p.inWSO2.ExpandedContext())
	}

	byName := map[string][]*project{}
	for _, p := range projects {
		name, err := m.ImportDocument(ctx, p.Row, p.document, func(notes []string) {
			p.RefuseTakeover(p.inWSO2.ExpandedContext(), existing, own)
			for _, note := range notes {
				if note != apiimport.NoSubscribers {
					what, fix, _ := strings.Cut(note, "; ")
					p.NoteGap(what, adviceForImport.Replace(fix))
				}
			}
		})
		if err != nil {
			return err
		}
		byName[name] = append(byName[name], p)
	}

	existing, err = m.ListAPIs(ctx)
	for _, api := range existing {
		for _, p := range byName[api.Name] {
			p.here = api
		}
	}
	return err
}
