// Command translations lists the missing and stale translations of the server, the login pages
// and the portal (ADR 52). Run it in the repository root, or use "make translations".
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/keyraft/keyraft/internal/i18n"
)

func main() {
	strict := flag.Bool("strict", false, "exit with status 1 if a translation is missing or stale")
	flag.Parse()
	findings, err := checkCatalogues(context.Background())
	if err != nil {
		fmt.Fprintln(os.Stderr, "translations:", err)
		os.Exit(2)
	}
	for _, finding := range findings {
		fmt.Println(finding)
	}
	fmt.Println(len(findings), "translations are missing or stale")
	if *strict && len(findings) > 0 {
		os.Exit(1)
	}
}

// checkCatalogues returns one line for each missing or stale translation.
func checkCatalogues(ctx context.Context) (findings []string, err error) {
	server, err := serverMessages(ctx)
	if err != nil {
		return nil, err
	}
	read := func(pattern, lang string) map[string]usage {
		keys, readErr := readKeys(fmt.Sprintf(pattern, lang))
		err = errors.Join(err, readErr)
		return keys
	}
	for _, lang := range i18n.Languages()[1:] {
		findings = append(findings, compareKeys(lang, server, read("internal/i18n/%s.json", lang))...)
		for _, pattern := range []string{"httpapi/pages/catalogue/%s.json", "web/portal/src/text/%s*.ts"} {
			findings = append(findings, compareKeys(lang, read(pattern, i18n.English), read(pattern, lang))...)
		}
	}
	return findings, err
}

// serverMessages returns the messages in the Go source and in the OpenAPI document.
func serverMessages(ctx context.Context) (map[string]usage, error) {
	const openAPI = "docs/openapi.yaml"
	p, err := loadProgram(ctx, "cmd/keyraft")
	if err != nil {
		return nil, err
	}
	data, err := os.ReadFile(openAPI)
	if err != nil {
		return nil, err
	}
	var doc map[string]any
	if err := yaml.Unmarshal(data, &doc); err != nil {
		return nil, fmt.Errorf("%s: %w", openAPI, err)
	}
	messages := extractMessages(p)
	i18n.TranslateOpenAPI(doc, func(text string) string {
		messages[text] = usage{position: openAPI}
		return text
	})
	return messages, nil
}

// portalEntry matches the message ID and the text of an entry in a TypeScript catalogue.
var portalEntry = regexp.MustCompile(`(?m)^  '?([^\s']+)'?:\s+['"\x60](.*)['"\x60],`)

// readCatalogue reads a JSON or TypeScript catalogue.
func readCatalogue(file string) (map[string]string, error) {
	data, err := os.ReadFile(filepath.Clean(file))
	if err != nil {
		return nil, err
	}
	texts := map[string]string{}
	if filepath.Ext(file) == ".json" {
		err = json.Unmarshal(data, &texts)
		return texts, err
	}
	for _, match := range portalEntry.FindAllStringSubmatch(string(data), -1) {
		texts[match[1]] = match[2]
	}
	return texts, nil
}

// readKeys returns the keys of all catalogues whose file names match pattern.
func readKeys(pattern string) (map[string]usage, error) {
	files, _ := filepath.Glob(pattern) // a bad pattern finds no entries
	keys := map[string]usage{}
	for _, file := range files {
		texts, err := readCatalogue(file)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		for key := range texts {
			keys[key] = usage{position: file}
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s: no entries found", pattern)
	}
	return keys, nil
}

func compareKeys(lang string, english, translated map[string]usage) (findings []string) {
	for _, key := range slices.Sorted(maps.Keys(english)) {
		if _, ok := translated[key]; !ok && !english[key].optional {
			findings = append(findings, fmt.Sprintf("%s: missing in %s: %q", english[key].position, lang, key))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(translated)) {
		if _, ok := english[key]; !ok {
			findings = append(findings, fmt.Sprintf("%s: stale: %q", translated[key].position, key))
		}
	}
	return findings
}
