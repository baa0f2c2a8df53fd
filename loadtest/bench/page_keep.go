package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// Markers of the parts of the page that come from the scale curves.
const (
	scaleHeading   = "\n## Scale\n"
	limitHeading   = "\n## Where the next limit is\n"
	capacityLead   = "**Capacity estimates.**"
	noCapacityText = "The limits for memory and gateways are computed from the scale curves, which were not measured. Run `make scale`."
)

// keepPublishedCurves copies the scale curves, their plots and the capacity estimates of the published page doc
// into files, the result of renderFiles. A run without new curves would otherwise erase them.
func keepPublishedCurves(doc string, files map[string]string) error {
	raw, err := os.ReadFile(doc)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	_, rest, _ := strings.Cut(string(raw), scaleHeading)
	section, limits, _ := strings.Cut(rest, limitHeading)
	_, estimates, hasCurves := strings.Cut(limits, capacityLead)
	if !hasCurves {
		return nil
	}
	before, rest, _ := strings.Cut(files[""], scaleHeading)
	_, limits, _ = strings.Cut(rest, limitHeading)
	limits = strings.Replace(limits, noCapacityText, capacityLead+strings.TrimRight(estimates, "\n"), 1)
	files[""] = before + scaleHeading + section + limitHeading + limits

	plots, err := filepath.Glob(filepath.Join(strings.TrimSuffix(doc, filepath.Ext(doc)), "scale_*.svg"))
	if err != nil {
		return err
	}
	for _, path := range plots {
		plot, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		files[filepath.Base(path)] = string(plot)
	}
	return nil
}
