package integrations

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// spaDriver uses the page's application in Chromium. It prints the name of each step that has passed.
const spaDriver = `
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chromium } from 'playwright-core'

const browser = await chromium.launch({ executablePath: process.env.CHROMIUM })
const window = await browser.newPage({ locale: 'en' })
window.context().setDefaultTimeout(120_000)
const click = (page, name) => page.getByRole('button', { name, exact: true }).click()
const enter = async (page) => {
  await page.getByLabel('User name').fill('alice')
  await page.getByLabel('Password').fill(process.env.PASSWORD)
  await click(page, 'Sign in')
}
await window.goto(process.env.APP)
const showOrder = async () => {
  await window.locator('#order').evaluate((order) => { order.textContent = '' })
  await click(window, 'Show an order')
  return window.locator('#order:not(:empty)').textContent()
}
assert.equal(await showOrder(), 'Please sign in (no_token)')
console.log('401 read')

await click(window, 'Sign in')
await enter(window)
await click(window, 'Allow')
await window.getByText('Hello, alice').waitFor()
console.log('login by redirect')

assert.ok(await window.evaluate(async () => (await users.getUser()).access_token !== (await users.signinSilent()).access_token))
console.log('token renewed')

assert.equal(await showOrder(), '/orders/1 for ' + await window.evaluate(async () => (await users.getUser()).profile.sub))
console.log('API called')

let shown = ''
for (let i = 0; i < 100 && !shown.startsWith('Try'); i++) shown = await showOrder()
assert.match(shown, /^Try again in \d+ seconds$/)
console.log('429 read')

await click(window, 'Sign out')
await window.getByText('Signed out').waitFor()
const opened = window.waitForEvent('popup')
await click(window, 'Sign in with a popup')
const popup = await opened
await popup.getByLabel('User name').waitFor()
console.log('logout')

await enter(popup)
await window.getByText('Hello, alice').waitFor()
console.log('login in a popup')

execFileSync('keyraft', ['token', 'revoke', '--yes', '--wait', 'gateways', '--subject', await window.evaluate(async () => (await users.getUser()).profile.sub)])
assert.equal(await showOrder(), 'Please sign in (revoked)')
assert.equal(await window.evaluate(() => users.signinSilent().catch((err) => err.error)), 'invalid_grant')
console.log('renewal refused after a revocation')
await browser.close()
`

func TestGuideSinglePageApplications(t *testing.T) {
	testsuite.Join(t, "browser-setups")

	g := openGuide(t, "single-page-applications", 5173, 3000, 8080)
	g.setVersion("oidc-client-ts 3.5.0")
	g.requireProgram("chromium")
	modules := g.installOnce("npm", "npm install --prefix . --no-audit --no-fund oidc-client-ts@3.5.0 playwright-core@1.66.1")
	require.NoError(t, os.Symlink(filepath.Join(modules, "node_modules"), filepath.Join(g.dir, "node_modules")))

	g.startKeyraft()
	g.run("Set up Keyraft")

	g.serve(3000, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.URL.Path, " for ", r.Header.Get("X-Keyraft-Subject"))
	})
	g.start("Call an API", 8080)
	testwait.Until(t, "the gateway serves the API", func() bool {
		return send(t, "GET", "http://"+g.addr(8080)+"/orders/1", "").status == http.StatusUnauthorized
	})

	g.createPasswordUser("alice", "")
	g.serve(5173, http.FileServer(http.Dir(g.dir)).ServeHTTP)
	g.writeFile("drive.mjs", spaDriver)
	g.setenv("APP", g.localhostURL(5173))
	g.setenv("PASSWORD", userPassword)

	out, err := g.tryScript(`CHROMIUM=$(command -v chromium) node drive.mjs`)
	for _, step := range []string{
		"login by redirect", "token renewed", "API called", "401 read", "429 read", "logout", "login in a popup",
		"renewal refused after a revocation",
	} {
		g.check(step, func(t *testing.T) { expectText(t, out, step) })
	}
	require.NoError(t, err)
}
