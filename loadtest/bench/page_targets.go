package main

import (
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"text/template"
)

//go:embed targets.md.tmpl
var targetsText string

// targetsHeading starts the section of the performance page that shows the table of targets.
const targetsHeading = "## Targets since commit 18cc050"

// targetsFile returns where the published results of the targets are kept: beside the page's plots. A run
// without the old build cannot measure them, so it takes them from there.
func targetsFile(doc string) string {
	return filepath.Join(strings.TrimSuffix(doc, filepath.Ext(doc)), "targets.json")
}

// renderTargets returns the text of the section about the targets, without its heading. d may be nil. The
// template "why/NAME" explains why the target NAME is missed.
func renderTargets(d *comparisonDocument) (string, error) {
	t := template.New("targets")
	explain := func(name string) (string, error) {
		if t.Lookup("why/"+name) == nil {
			return "No profile explains this yet.", nil
		}
		var b strings.Builder
		err := t.ExecuteTemplate(&b, "why/"+name, nil)
		return strings.TrimSpace(b.String()), err
	}
	if _, err := t.Funcs(template.FuncMap{"explain": explain}).Parse(targetsText); err != nil {
		return "", err
	}
	var b strings.Builder
	err := t.Execute(&b, d)
	return strings.TrimSpace(b.String()), err
}

// publishTargets puts the results in the file o.targets on the page o.doc, and keeps them beside the page.
// It leaves the rest of the page as it is. A run of some targets replaces only their results.
func publishTargets(o options) error {
	var d, kept comparisonDocument
	if err := readResults(o.targets, &d); err != nil {
		return err
	}
	if d.Small || len(d.Targets) == 0 {
		return fmt.Errorf("%s is from a smoke test or has no targets; measure them with make targets", o.targets)
	}
	if err := readResults(targetsFile(o.doc), &kept); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	d.keepOtherTargets(kept)
	text, err := renderTargets(&d)
	if err != nil {
		return err
	}
	if err := replaceSection(o.doc, targetsHeading, text, "## The table"); err != nil {
		return err
	}
	return save(targetsFile(o.doc), d)
}

// keepOtherTargets adds the results of an earlier run for the targets that d did not select.
func (d *comparisonDocument) keepOtherTargets(earlier comparisonDocument) {
	have := map[string]bool{}
	for _, r := range d.Targets {
		have[r.Name] = true
	}
	for _, r := range earlier.Targets {
		if !have[r.Name] {
			d.Targets = append(d.Targets, r)
		}
	}
	if len(d.Targets) > len(have) && !strings.Contains(earlier.Commit, d.Commit) {
		d.Commit = earlier.Commit + " and " + d.Commit
	} else if len(d.Targets) > len(have) {
		d.Commit = earlier.Commit
	}
}

// publishCurves puts the curves in the file o.curves on the page o.doc. It leaves the rest of the page as it is,
// so a run of some curves can be published.
func publishCurves(o options) error {
	plots := strings.TrimSuffix(o.doc, filepath.Ext(o.doc))
	p := page{Curves: &curves{}, dir: filepath.Base(plots)}
	if err := readResults(o.curves, p.Curves); err != nil {
		return err
	}
	if p.Curves.Small {
		return fmt.Errorf("%s is from a smoke test; measure the curves with make scale", o.curves)
	}
	for _, s := range p.curveSections() {
		parts := []string{s.Text + " This curve was measured at commit " + p.Curves.Commit + ", on " + p.Curves.Machine + ".", s.Table}
		if s.Skipped != "" {
			parts = append(parts, "Larger sizes are missing: "+s.Skipped+".")
		}
		if err := replaceSection(o.doc, "### "+s.Title, strings.Join(append(parts, s.Images), "\n\n"), "## Where the next limit is"); err != nil {
			return err
		}
		for _, plot := range s.plots {
			if err := os.WriteFile(filepath.Join(plots, plot.file), []byte(plot.SVG()), 0o644); err != nil {
				return err
			}
		}
	}
	return nil
}

// replaceSection replaces the text under a heading of a Markdown file, up to the next heading of the same or
// a higher level. If the file lacks the heading, the section is added before the heading `next`.
func replaceSection(path, heading, text, next string) error {
	page, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	before, rest, found := strings.Cut(string(page), "\n"+heading+"\n")
	if !found {
		at := strings.Index(before, "\n"+next+"\n")
		if at < 0 {
			return fmt.Errorf("%s has no heading %q; write the whole page with make bench", path, next)
		}
		before, rest = before[:at], before[at:]
	}
	end := len(rest)
	for level := strings.Index(heading, " "); level > 1; level-- {
		if at := strings.Index(rest, "\n"+strings.Repeat("#", level)+" "); at >= 0 {
			end = min(end, at)
		}
	}
	return os.WriteFile(path, []byte(before+"\n"+heading+"\n\n"+text+"\n"+rest[end:]), 0o644)
}
