// Command conformance runs the OpenID Foundation's certification plans against Keyraft. `make conformance`
// starts it, and docs/security/conformance.md describes it.
//
// The command starts MongoDB, the suite, and one Keyraft node for each plan. All of them listen on loopback.
// It exits with 1 if a module fails or warns.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"syscall"
)

// options holds the command's flags.
type options struct {
	suite, keyraft, java, mongod string
	out, doc, commit             string
	plans, modules               *regexp.Regexp
	parallel                     int
}

func main() {
	var o options
	flag.StringVar(&o.suite, "suite", "", "folder of the conformance suite, which must contain "+suiteJar)
	flag.StringVar(&o.keyraft, "keyraft", "bin/keyraft", "Keyraft's binary")
	flag.StringVar(&o.java, "java", "java", "Java 21 or newer")
	flag.StringVar(&o.mongod, "mongod", "mongod", "MongoDB's server")
	flag.StringVar(&o.out, "out", "build/conformance", "folder for the logs; each run creates a subfolder")
	flag.StringVar(&o.doc, "doc", "", "page whose table is replaced after a run of all plans")
	flag.StringVar(&o.commit, "commit", "unknown", "Keyraft's commit, for the table")
	flag.IntVar(&o.parallel, "parallel", 6, "number of plans that run at the same time")
	plans := flag.String("plans", "", "regular expression that selects plans by their short name")
	modules := flag.String("modules", "", "regular expression that selects modules")
	flag.Parse()

	var errPlans, errModules error
	o.plans, errPlans = regexp.Compile(*plans)
	o.modules, errModules = regexp.Compile(*modules)
	if *plans != "" || *modules != "" {
		o.doc = ""
	}
	err := errors.Join(errPlans, errModules)
	if err == nil {
		err = run(o)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "conformance:", err)
		os.Exit(1)
	}
}

func run(o options) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	selected := slices.DeleteFunc(allPlans(), func(p plan) bool { return !o.plans.MatchString(p.id) })
	if len(selected) == 0 || o.parallel < 1 {
		return errors.New("nothing to run; check -plans and -parallel")
	}
	if err := checkPrograms(o); err != nil {
		return err
	}
	dir, err := makeRunFolder(o.out)
	if err != nil {
		return err
	}
	fmt.Println("The logs are in", dir)
	s, err := startSuite(ctx, o, dir)
	if err != nil {
		return err
	}
	defer s.close()

	results := runPlans(ctx, s, o, selected)
	table, passed := formatTable(results, o.commit, s.version(ctx))
	fmt.Print("\n", table)
	if o.doc != "" && ctx.Err() == nil {
		if err := replaceTable(o.doc, table); err != nil {
			return err
		}
	}
	if !passed {
		return errors.New("some modules failed or warned; their logs are in " + dir)
	}
	return nil
}

func makeRunFolder(out string) (string, error) {
	if err := os.MkdirAll(out, 0o700); err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(out, "run-")
	if err != nil {
		return "", err
	}
	return filepath.Abs(dir)
}

// runPlans runs up to o.parallel plans at the same time. Many modules only wait for something to expire.
func runPlans(ctx context.Context, s *suite, o options, plans []plan) []planResult {
	results := make([]planResult, len(plans))
	slots := make(chan struct{}, o.parallel)
	var all sync.WaitGroup
	for i := range slices.Backward(plans) { // the last plans take longest
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			results[i].plan = plans[i]
			results[i].modules, results[i].err = runPlan(ctx, s, o, plans[i])
			if err := results[i].err; err != nil {
				fmt.Printf("%s: %v\n", plans[i].id, err)
			}
		})
	}
	all.Wait()
	return results
}

// runPlan runs a plan's modules in order, against a node of its own.
func runPlan(ctx context.Context, s *suite, o options, p plan) ([]moduleResult, error) {
	n, err := startNode(ctx, s, o.keyraft, p.id)
	if err != nil {
		return nil, err
	}
	defer n.process.stop()

	config, err := n.configure(ctx, p)
	if err != nil {
		return nil, err
	}
	created, err := s.createPlan(ctx, p, config)
	if err != nil {
		return nil, err
	}

	var results []moduleResult
	for _, m := range created.Modules {
		if !o.modules.MatchString(m.Name) {
			continue
		}
		r, err := s.runModule(ctx, n, created.ID, m)
		if err != nil {
			return results, fmt.Errorf("%s: %w", m.Name, err)
		}
		fmt.Print(r.describe(p.id))
		results = append(results, r)
	}
	return results, nil
}
