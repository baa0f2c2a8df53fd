package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// binary is one program that goreleaser has built.
type binary struct {
	Name   string // such as "keyraft" or "keyraft.exe"
	Path   string
	Goos   string
	Goarch string
}

// writeManuals lets the program itself write its manual pages and completion scripts.
func (r *release) writeManuals() error {
	const program, pages, extra = workDir + "/keyraft", workDir + "/man", workDir + "/extra"
	if _, err := r.run("go", "build", "-ldflags", "-s -w -X main.buildVersion=v"+r.version, "-o", program, "./cmd/keyraft"); err != nil {
		return err
	}
	for shell, suffix := range map[string]string{"bash": "bash", "zsh": "zsh", "fish": "fish", "powershell": "ps1"} {
		script, err := r.run(program, "completion", shell)
		if err != nil {
			return err
		}
		if err := r.writeFile(extra+"/completions/keyraft."+suffix, []byte(script)); err != nil {
			return err
		}
	}
	if _, err := r.run(program, "man-pages", pages); err != nil {
		return err
	}
	return forEachFile(pages, func(name string, page []byte) error {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, err := w.Write(page)
		return errors.Join(err, w.Close(), r.writeFile(extra+"/man/"+name+".gz", packed.Bytes()))
	})
}

// forEachFile calls visit with the relative name and the content of each file below dir, in lexical order.
func forEachFile(dir string, visit func(name string, data []byte) error) error {
	files := os.DirFS(dir)
	return fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		return visit(name, data)
	})
}

// buildPackages runs goreleaser, takes its archives and packages, and notes its binaries.
func (r *release) buildPackages() error {
	config, err := r.selectPlatforms()
	if err != nil {
		return err
	}
	// A snapshot needs no Git remote and publishes nothing. readTag has done goreleaser's checks of the tag.
	// Parallel builds would put the binaries into an archive in the order in which they finish.
	if _, err := r.run("goreleaser", "release", "--snapshot", "--parallelism", "1", "--timeout", "2h", "--config", config); err != nil {
		return err
	}

	list, err := os.ReadFile(workDir + "/goreleaser/artifacts.json")
	if err != nil {
		return err
	}
	var artifacts []struct {
		binary
		Type string
	}
	if err := json.Unmarshal(list, &artifacts); err != nil {
		return err
	}

	for _, a := range artifacts {
		switch a.Type {
		case "Binary":
			r.binaries = append(r.binaries, a.binary)
		case "Archive", "Linux Package":
			if err := os.Rename(a.Path, filepath.Join(outDir, a.Name)); err != nil {
				return err
			}
		}
	}
	slices.SortFunc(r.binaries, func(a, b binary) int { return strings.Compare(a.Path, b.Path) })
	return nil
}

// selectPlatforms returns the path of a goreleaser configuration that builds only r.platforms.
func (r *release) selectPlatforms() (string, error) {
	const all, selected = "packaging/goreleaser.yaml", workDir + "/goreleaser.yaml"
	if len(r.platforms) == 0 {
		return all, nil
	}

	text, err := os.ReadFile(all)
	if err != nil {
		return "", err
	}
	var config struct {
		Builds []struct {
			Targets []string       `yaml:"targets"`
			Skip    bool           `yaml:"skip"`
			Rest    map[string]any `yaml:",inline"`
		} `yaml:"builds"`
		Rest map[string]any `yaml:",inline"`
	}
	if err := yaml.Unmarshal(text, &config); err != nil {
		return "", err
	}

	for _, platform := range r.platforms {
		if !slices.Contains(config.Builds[0].Targets, strings.Replace(platform, "/", "_", 1)) {
			return "", fmt.Errorf("%s has no platform %s; write one like linux/amd64", all, platform)
		}
	}
	for i := range config.Builds {
		build := &config.Builds[i]
		build.Targets = slices.DeleteFunc(build.Targets, func(target string) bool {
			return !slices.Contains(r.platforms, strings.Replace(target, "_", "/", 1))
		})
		build.Skip = len(build.Targets) == 0
	}

	if text, err = yaml.Marshal(config); err != nil {
		return "", err
	}
	return selected, r.writeFile(selected, text)
}

// packageChart packs a copy of the chart, because helm stores the times of the files.
func (r *release) packageChart() error {
	const chart = workDir + "/chart"
	err := forEachFile("packaging/helm/keyraft", func(name string, data []byte) error {
		return r.writeFile(filepath.Join(chart, name), data)
	})
	if err != nil {
		return err
	}
	_, err = r.run("helm", "package", chart, "--version", r.version, "--app-version", r.version, "--destination", outDir)
	return err
}
