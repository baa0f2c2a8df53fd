package integrations

import (
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// startHealthy is start for a server that listens before it is ready. It waits for a 200 from path.
func (g *guide) startHealthy(heading string, port int, path string) *proc.Process {
	server := g.start(heading, port)
	testwait.Within(g.t, patience, path+" answers 200", func() bool {
		return send(g.t, "GET", "http://"+g.addr(port)+path, "").status == http.StatusOK
	})
	return server
}

// startLlama follows the page for llama.cpp until the gateway is ready, and returns the model's server.
func (g *guide) startLlama() *proc.Process {
	g.installConda("llama.cpp", "9222=cpu_mkl_h261e0c4_0")
	const packages = "openai==3.80.0 anthropic==2.25.0 gguf==0.19.0"
	g.setenv("PYTHONPATH", g.installOnce("python3", "python3 -m pip install -q --no-compile --target . "+packages))
	g.setenv("LLAMA_ARG_THREADS", "1") // several threads spin while they wait for each other on a busy machine
	g.setenv("LLAMA_ARG_EMBEDDINGS", "true")
	g.setenv("LLAMA_ARG_POOLING", "mean")
	script, err := filepath.Abs("testdata/llama/make_model.py")
	require.NoError(g.t, err)
	g.runScript("python3 " + script)
	g.startKeyraft()
	g.run("Set up Keyraft")
	model := g.startHealthy("Start the model server", 8000, "/health")
	g.startHealthy("Start the gateway", 9768, "/readyz")
	return model
}

func TestGuideModels(t *testing.T) {
	testsuite.Join(t, "platforms")
	g := openPage(t, filepath.Join(pagesFolder, "openai.md"), 8000, 8080)
	modules := g.installOnce("npm", "npm install --prefix . --no-audit --no-fund @openai/codex@0.177.4")
	g.addToPath(filepath.Join(modules, "node_modules/.bin"))
	g.setenv("CODEX_HOME", t.TempDir())
	g.setenv("LLAMA_ARG_N_PREDICT", "20") // the model never ends by itself, and Codex names no limit
	g.startLlama()

	page, err := os.ReadFile("../../docs/guides/apis/models.md")
	require.NoError(t, err)
	g.turnTo(string(page))
	g.run("Give each subscription a budget")
	g.runScript("keyraft client create --id barrier --name Barrier --secret-out barrier.secret")
	g.runScript("keyraft token revoke --client-id barrier --wait gateways") // the gateway then has the plan too

	assert.Regexp(t, "^[a-z]{20}\ntokens left before this call: 200000$", g.run("The library openai"))
	assert.Regexp(t, "^[a-z]{20}$", g.run("The library anthropic"))
	assert.Regexp(t, "^[a-z]{20}$", g.run("Codex"))
	total := g.awaitFigures(t, "the prompt of Codex", func(f plans.Figures) bool { return f.ModelTokens > 1000 })
	assert.EqualValues(t, 1, total.Refused, "Codex has tried its WebSocket more than once")
	assert.Zero(t, total.EstimatedTokens)

	_, err = g.tryScript("sed -i s/llama/large/ with_openai.py\n" + g.commands("The library openai"))
	assert.ErrorContains(t, err, "your plan allows only the models llama")
}

func TestGuideOpenAI(t *testing.T) {
	testsuite.Join(t, "platforms")
	g := openGuide(t, "openai", 8000, 8080)
	g.setVersion("3.80.0, 2.25.0, b9222")
	model := g.startLlama()
	const answer = "^[a-z]{20}$"

	g.check("both libraries get an answer", func(t *testing.T) {
		assert.Regexp(t, answer, g.run("Ask with openai"))
		assert.Regexp(t, answer, g.run("Ask with anthropic"))
	})
	g.check("server demands its own key", func(t *testing.T) {
		key := g.runScript("cat chat.key")
		assert.Equal(t, http.StatusUnauthorized, send(t, "POST", "http://"+g.addr(8000)+"/v1/chat/completions", key).status)
		g.writeFile("llama.key", "a-wrong-key")
		_, err := g.tryScript(g.commands("Ask with openai"))
		assert.ErrorContains(t, err, "refuses the gateway's own credential")
	})
	g.check("both keys rotated", func(t *testing.T) {
		model.Kill()
		g.startHealthy("Start the model server", 8000, "/health")
		g.run("Replace a key")
		assert.Regexp(t, answer, g.run("Ask with openai"))
	})
	g.checkBudget()
	g.check("revoked key explained", func(t *testing.T) {
		g.runScript("cp old.key chat.key")
		for _, library := range []string{"openai", "anthropic"} {
			_, err := g.tryScript(g.commands("Ask with " + library))
			require.Error(t, err)
			assert.Regexp(t, library+".AuthenticationError: .*the API key was revoked; create a new one", err.Error())
		}
	})
}

// checkBudget compares the usage with what the libraries have seen, and then lowers the budget to that.
func (g *guide) checkBudget() {
	g.startHealthy("Start the model server", 8000, "/health")
	g.runScript(`keyraft api update llama --yes \
		--operation "POST /chat/completions" --operation "POST /messages" --operation "POST /completions" \
		--operation "POST /responses" --operation "POST /embeddings"`)
	g.runScript("keyraft client create --id barrier --name Barrier --secret-out barrier.secret")

	setBudget := func(t *testing.T, tokens int64) {
		g.offerPlan(t, "llama", object{"model_tokens": object{"limit": tokens, "per": "month"}})
		g.runScript("keyraft token revoke --client-id barrier --wait gateways") // the gateway then has the plan too
	}

	var spent int64
	g.check("tokens of every format charged", func(t *testing.T) {
		setBudget(t, 100_000)
		script, err := filepath.Abs("testdata/llama/spend.py")
		require.NoError(t, err)
		out := g.runScript("OPENAI_API_KEY=$(cat chat.key) ANTHROPIC_API_KEY=$(cat chat.key) python3 " + script + " http://" + g.addr(8080))
		spent, err = strconv.ParseInt(out, 10, 64)
		require.NoError(t, err)

		total := g.awaitFigures(t, "the refusal of the last call", func(f plans.Figures) bool { return f.Refused > 0 })
		assert.Equal(t, spent, total.ModelTokens)
		assert.Zero(t, total.EstimatedTokens)
	})

	g.check("used-up budget raises at once", func(t *testing.T) {
		setBudget(t, spent+1)
		g.run("Ask with openai")
		for _, library := range []string{"openai", "anthropic"} {
			_, err := g.tryScript(g.commands("Ask with " + library))
			require.Error(t, err)
			assert.Regexp(t, library+".RateLimitError: .*model tokens per month is used up", err.Error())
		}
		total := g.awaitFigures(t, "both refusals", func(f plans.Figures) bool { return f.Throttled >= 2 })
		assert.EqualValues(t, 2, total.Throttled, "a library has tried again")
	})
}

// awaitFigures returns the usage of the page's API once it meets a condition.
func (g *guide) awaitFigures(t *testing.T, what string, isMet func(plans.Figures) bool) plans.Figures {
	var usage struct{ Total plans.Figures }
	testwait.Within(t, patience, "the usage has "+what, func() bool {
		require.NoError(t, g.admin.Call(t.Context(), "GET", "/admin/v1/apis/llama/usage", nil, &usage))
		return isMet(usage.Total)
	})
	return usage.Total
}
