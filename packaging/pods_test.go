package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// manifest has the fields of a ConfigMap, a StatefulSet and a Deployment that the test acts on.
type manifest struct {
	Kind     string
	Metadata struct{ Name, Namespace string }
	Data     map[string]string
	Spec     struct {
		ServiceName string `yaml:"serviceName"`
		Replicas    int
		Template    struct {
			Spec struct {
				SecurityContext struct {
					User  int `yaml:"runAsUser"`
					Group int `yaml:"fsGroup"`
				} `yaml:"securityContext"`
				Containers []container
				Volumes    []volume
			}
		}
	}
}

type container struct {
	Args []string
	Env  []struct {
		Name, Value string
		From        struct {
			Field struct {
				Path string `yaml:"fieldPath"`
			} `yaml:"fieldRef"`
			Secret struct{ Name, Key string } `yaml:"secretKeyRef"`
		} `yaml:"valueFrom"`
	}
	Ports []struct {
		Name   string
		Number int `yaml:"containerPort"`
	}
	Mounts []struct {
		Name     string
		Path     string `yaml:"mountPath"`
		ReadOnly bool   `yaml:"readOnly"`
	} `yaml:"volumeMounts"`
	Startup   probe `yaml:"startupProbe"`
	Liveness  probe `yaml:"livenessProbe"`
	Readiness probe `yaml:"readinessProbe"`
}

type probe struct {
	Get struct{ Path, Port string } `yaml:"httpGet"`
}

type volume struct {
	Name      string
	ConfigMap struct{ Name string } `yaml:"configMap"`
	Secret    struct {
		Name string      `yaml:"secretName"`
		Mode os.FileMode `yaml:"defaultMode"`
	}
}

// kubelet runs the pods of a rendered chart as Kubernetes would: with the image's files as their root, and with
// the chart's user, arguments, variables, volumes and DNS names. Each pod has its own network namespace.
type kubelet struct {
	t        *testing.T
	networks []string
	roots    []string                     // the root folder of each pod
	files    map[string]map[string]string // the keys of each Secret and ConfigMap
	image    string                       // a tar archive with the image's files
	command  []string                     // the image's entry point
	pods     []manifest                   // the owner of each pod, with the name of the pod
	token    string                       // the operator's admin token
}

// apply loads a release's image and chart, like "helm upgrade --install". It restarts no pod.
func (k *kubelet) apply(d dist) {
	t := k.t
	dir := t.TempDir()
	run(t, "tar", "-xf", d.path("oci.tar"), "-C", dir)
	registry := start(t, "crane", "registry", "serve", "--address", "127.0.0.1:0")
	defer registry.stop()
	registry.awaitOutput(t, "serving on port")
	name := "127.0.0.1:" + regexp.MustCompile(`serving on port (\d+)`).FindStringSubmatch(readFile(t, registry.log))[1] +
		"/keyraft:" + d.version
	run(t, "crane", "push", dir, name)
	k.image = filepath.Join(t.TempDir(), "files.tar")
	run(t, "crane", "export", "--platform", "linux/"+runtime.GOARCH, name, k.image)
	var image struct {
		Config struct {
			Entrypoint []string
			User       string
		}
	}
	check(t, json.Unmarshal([]byte(run(t, "crane", "config", "--platform", "linux/"+runtime.GOARCH, name)), &image))
	k.command = image.Config.Entrypoint
	wantText(t, image.Config.User, "65532")

	manifests, err := render(filepath.Join(d.dir, "keyraft-"+d.version+".tgz"), "--set", "tls.existingSecret=certificate,config.storage.ballast=0")
	check(t, err)
	wantText(t, manifests, "/keyraft:"+d.version+`"`)
	k.load(manifests)
}

// load takes the files and the pods from a rendered chart. The pods are sorted by name.
func (k *kubelet) load(manifests string) {
	k.pods = nil
	for _, m := range decodeAll[manifest](k.t, manifests) {
		switch m.Kind {
		case "ConfigMap":
			k.files[m.Metadata.Name] = m.Data
		case "StatefulSet", "Deployment":
			for i := range m.Spec.Replicas {
				pod := m
				pod.Metadata.Name += fmt.Sprint("-", i)
				k.pods = append(k.pods, pod)
			}
		}
	}
	slices.SortFunc(k.pods, func(a, b manifest) int { return strings.Compare(a.Metadata.Name, b.Metadata.Name) })
}

func (k *kubelet) podName(i int) string { return k.pods[i].Metadata.Name }

// startPod starts pod i. Its data volume keeps what an earlier pod has written.
func (k *kubelet) startPod(i int) *process {
	t, root, spec := k.t, k.roots[i], k.pods[i].Spec.Template.Spec
	check(t, os.Chmod(root, 0o755))
	run(t, "tar", "--numeric-owner", "-xf", k.image, "-C", root)

	hosts := "127.0.0.1 login.example.com\n"
	for n, pod := range k.pods {
		hosts += fmt.Sprintf("10.0.0.%d %s.%s.%s.svc.cluster.local\n", n+1, pod.Metadata.Name, pod.Spec.ServiceName, pod.Metadata.Namespace)
	}
	putFile(t, root+"/etc/hosts", hosts)

	for _, mount := range spec.Containers[0].Mounts {
		check(t, os.MkdirAll(root+mount.Path, 0o755))
		if !mount.ReadOnly {
			check(t, os.Chown(root+mount.Path, spec.SecurityContext.User, spec.SecurityContext.Group))
		}

		at := slices.IndexFunc(spec.Volumes, func(v volume) bool { return v.Name == mount.Name })
		if at < 0 { // the claim
			continue
		}
		v := spec.Volumes[at]
		for key, text := range k.files[v.ConfigMap.Name+v.Secret.Name] {
			path := filepath.Join(root, mount.Path, key)
			putFile(t, path, text)
			if v.Secret.Name != "" {
				check(t, errors.Join(os.Chown(path, 0, spec.SecurityContext.Group), os.Chmod(path, v.Secret.Mode)))
			}
		}
	}

	fields := map[string]string{"metadata.name": k.podName(i), "status.podIP": fmt.Sprint("10.0.0.", i+1)}
	env := []string{"KEYRAFT_KEYS_SIGNER_PROGRAM=/usr/bin/keyraft-signer"} // without /proc, the node cannot find its own folder
	var references []string
	for _, e := range spec.Containers[0].Env {
		value := strings.NewReplacer(references...).Replace(e.Value) + fields[e.From.Field.Path] + k.files[e.From.Secret.Name][e.From.Secret.Key]
		references = append(references, "$("+e.Name+")", value)
		env = append(env, e.Name+"="+value)
	}

	return start(t, k.commandIn(i, env, spec.Containers[0].Args)...)
}

// commandIn returns the command line that runs the image's program in pod i.
func (k *kubelet) commandIn(i int, env, args []string) []string {
	user := k.pods[i].Spec.Template.Spec.SecurityContext
	chroot := []string{"/usr/sbin/chroot", fmt.Sprintf("--userspec=%d:%d", user.User, user.Group), k.roots[i]}
	return slices.Concat([]string{"nsenter", "--net=/run/netns/" + k.networks[i], "env", "-i"}, env, chroot, k.command, args)
}

// exec runs a keyraft command in pod i, like "kubectl exec".
func (k *kubelet) exec(i int, args string) (string, error) {
	env := []string{"KEYRAFT_ADDR=https://login.example.com:9443", "KEYRAFT_CACERT=/etc/keyraft/tls/tls.crt", "KEYRAFT_TOKEN=" + k.token}
	return try(k.commandIn(i, env, strings.Fields(args))...)
}

// replaceAdminToken follows the chart's notes, after which no pod holds a valid admin token. It first waits for
// the given pods, because deleting the token would end the join token of a pod that is still joining.
func (k *kubelet) replaceAdminToken(pods ...int) {
	const flags = " --output json --token-file /var/lib/keyraft/admin.token"
	for _, i := range pods {
		k.awaitProbes(i)
	}
	answer, err := k.exec(0, "operator admin-token create --name ops"+flags)
	check(k.t, err)
	var created struct{ Token string }
	check(k.t, json.NewDecoder(strings.NewReader(answer)).Decode(&created))
	_, err = k.exec(0, "operator admin-token delete bootstrap --yes"+flags)
	check(k.t, err)
	k.token = created.Token
}

// awaitProbes waits until all probes of pod i succeed.
func (k *kubelet) awaitProbes(i int) {
	c := k.pods[i].Spec.Template.Spec.Containers[0]
	ports := map[string]int{}
	for _, port := range c.Ports {
		ports[port.Name] = port.Number
	}
	for _, p := range []probe{c.Startup, c.Liveness, c.Readiness} {
		if p.Get.Path == "" {
			continue
		}
		eventually(k.t, func() error {
			_, err := try("nsenter", "--net=/run/netns/"+k.networks[i], "curl", "-fsS", "--noproxy", "*",
				fmt.Sprintf("http://10.0.0.%d:%d%s", i+1, ports[p.Get.Port], p.Get.Path))
			return err
		})
	}
}

func (k *kubelet) awaitVoters(version string) {
	k.t.Helper()
	eventually(k.t, func() error {
		list, err := k.exec(0, "operator members --output json")
		return errors.Join(err, checkVoters(list, 3, version))
	})
}

// TestPodsOfOptionalParts runs a voter, a non-voter and a gateway, with external sealing and backups. It needs no
// release: the image holds only the program, which KEYRAFT_BIN may name.
func TestPodsOfOptionalParts(t *testing.T) {
	need(t, os.Geteuid() == 0, "root")
	needPrograms(t, "helm", "ip", "openssl", "curl")
	program := os.Getenv("KEYRAFT_BIN")
	if program == "" {
		program = filepath.Join(t.TempDir(), "keyraft")
		run(t, "env", "CGO_ENABLED=0", "go", "-C", "..", "build", "-o", program, "./cmd/keyraft")
	}
	folder := newCertificate(t, "login.example.com", "*.login-keyraft-nodes.auth.svc.cluster.local")
	certificate := readFile(t, folder+"/tls.crt")
	k := &kubelet{
		t: t, networks: newNetwork(t, "parts", 3), roots: []string{t.TempDir(), t.TempDir(), t.TempDir()},
		image: filepath.Join(t.TempDir(), "files.tar"), command: []string{"/" + filepath.Base(program)},
		files: map[string]map[string]string{
			"keys":        {"join-secret": run(t, "openssl", "rand", "-hex", "32")},
			"vault":       {"key": run(t, "openssl", "rand", "-base64", "32")},
			"certificate": {"tls.crt": certificate, "ca.crt": certificate, "tls.key": readFile(t, folder+"/tls.key")},
		},
	}
	run(t, "tar", "-cf", k.image, "-C", filepath.Dir(program), filepath.Base(program))
	manifests, err := render("helm/keyraft", "--values", "testdata/parts-values.yaml")
	check(t, err)
	k.load(manifests)
	const voter, gateway, nonVoter = 0, 1, 2
	leader := k.startPod(voter)
	follower := k.startPod(nonVoter)
	k.replaceAdminToken(voter, nonVoter)
	members, err := k.exec(nonVoter, "operator members --output json")
	check(t, err)
	wantText(t, members, `"nonvoter"`, `"eu"`, `"us"`)
	leader.awaitOutput(t, `"location":"/backups/keyraft-`)

	_, err = k.exec(voter, "gateway register edge --credential-out /tmp/credential")
	check(t, err)
	k.files["edge"] = map[string]string{"credential": readFile(t, k.roots[voter]+"/tmp/credential")}
	k.startPod(gateway)
	k.awaitProbes(gateway)

	// Without a quorum, the remaining node stays in the Service and serves the keys.
	leader.stop()
	get := []string{"nsenter", "--net=/run/netns/" + k.networks[nonVoter], "curl", "-fsSk", "--noproxy", "*"}
	eventually(t, func() error {
		if _, err := try(append(get, "http://127.0.0.1:9767/readyz")...); err == nil {
			return errors.New("the node has not noticed the outage")
		}
		return nil
	})
	k.awaitProbes(nonVoter)
	wantText(t, run(t, append(get, "https://127.0.0.1:9443/oauth2/jwks")...), `"kid"`)

	// After a restart it is not ready until it has rejoined, so that a rollout waits.
	follower.stop()
	k.startPod(nonVoter)
	eventually(t, func() error {
		_, err := try(append(get, "https://127.0.0.1:9443/oauth2/jwks")...)
		return err
	})
	readiness := k.pods[nonVoter].Spec.Template.Spec.Containers[0].Readiness.Get.Path
	if _, err := try(append(get, "http://127.0.0.1:9767"+readiness)...); err == nil {
		t.Error("a pod that has not rejoined is ready")
	}
	k.startPod(voter)
	k.awaitProbes(nonVoter)
}

// testPods installs the chart, upgrades it, and replaces the disk of the first pod.
func testPods(t *testing.T, older, newer dist) {
	need(t, os.Geteuid() == 0, "root")
	needPrograms(t, "ip", "openssl", "curl")
	certificate := newCertificate(t, "login.example.com") // like a public certificate, it names no pod
	k := &kubelet{
		t: t, networks: newNetwork(t, "pod", 3), roots: []string{t.TempDir(), t.TempDir(), t.TempDir()},
		files: map[string]map[string]string{
			"keys":        {"join-secret": run(t, "openssl", "rand", "-hex", "32"), "seal-key": run(t, "openssl", "rand", "-base64", "32")},
			"certificate": {"tls.crt": readFile(t, certificate+"/tls.crt"), "tls.key": readFile(t, certificate+"/tls.key")},
		},
	}
	k.apply(older)
	pods := []*process{k.startPod(0), k.startPod(1), k.startPod(2)}
	k.replaceAdminToken(0, 1, 2)
	k.awaitVoters(older.version)
	programs := strings.Fields(run(t, "find", k.roots[0], "-type", "f", "-perm", "/111", "!", "-name", "ld-linux*", "-printf", "%P\n"))
	if slices.Sort(programs); !slices.Equal(programs, []string{"usr/bin/keyraft", "usr/bin/keyraft-signer"}) {
		t.Errorf("the image has these programs: %s", programs)
	}
	pods[0].awaitOutput(t, "the signer is up")
	wantText(t, readFile(t, k.roots[0]+"/etc/ssl/certs/ca-certificates.crt"), "BEGIN CERTIFICATE")
	_, err := k.exec(1, "client create --id orders --name Orders --scope read --create-missing --secret-out /tmp/orders.secret")
	check(t, err)

	k.apply(newer)
	for i, pod := range slices.Backward(pods) {
		if code := pod.stop(); code != 0 {
			t.Errorf("pod %d has stopped with exit code %d", i, code)
		}
		pods[i] = k.startPod(i)
		k.awaitProbes(i)
	}
	k.awaitVoters(newer.version)

	// The first pod loses its disk while the others are down. It must not create a second cluster.
	for _, pod := range pods {
		pod.stop()
	}
	check(t, os.RemoveAll(k.roots[0]+"/var/lib/keyraft"))
	pods[0] = k.startPod(0)
	pods[0].awaitOutput(t, "waits for its peers")
	k.startPod(1)
	k.startPod(2)
	k.awaitProbes(0) // it replaces its dead self
	k.awaitVoters(newer.version)
	token, err := k.exec(1, "token issue --client-id orders --client-secret-file /tmp/orders.secret")
	check(t, err)
	wantText(t, token, "eyJ")
}
