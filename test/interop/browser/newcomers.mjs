// Four newcomers at an empty cluster: an administrator, a developer, an end user and an operator. They follow only what
// the pages offer, and run each command as they copied it. KEYRAFT_BIN is the program, and KEYRAFT_WIDTH the width of
// their screens. This file is no *.test.mjs, because each width needs a new server.

import assert from 'node:assert/strict'
import { mkdirSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { after, before, test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { address, admin, newDeveloper, newUser } from '../lib/keyraft.mjs'
import { enter, heading, launch, press, quit, visit } from './browser.mjs'
import { menu, tab } from './menu.mjs'
import { clipboard, copy, paste, tokensIn } from './terminal.mjs'

const width = Number(process.env.KEYRAFT_WIDTH ?? 1280)
const mostClicks = 15
const patience = 20_000 // ms; a bound for a busy machine, not an expectation
const pictures = new URL('../../../build/browser/', import.meta.url).pathname
const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
const tags = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice']

before(launch)
after(quit)

// newcomer returns a person with a mouse. The browser counts every press of the mouse button: also on fields, on the
// menu and on copy buttons. The person never uses Tab or Enter to save a click.
async function newcomer(t) {
  const window = await visit(t, { ...clipboard, viewport: { width, height: 844 }, reducedMotion: 'reduce' })
  const person = { window, clicks: 0 }
  await window.exposeFunction('countClick', () => person.clicks++)
  await window.addInitScript(() => addEventListener('mousedown', () => globalThis.countClick(), true))
  const within = async () => ((await window.getByRole('dialog').count()) ? window.getByRole('dialog').last() : window)
  const field = (label) => window.locator('input, textarea').and(window.getByLabel(new RegExp(`^${label}( \\*)?$`))).last()
  return Object.assign(person, {
    button: async (name) => (await within()).getByRole('button', { name, exact: true }).last().click(),
    link: (name) => window.getByRole('main').getByRole('link', { name }).click(),
    async menu(name) {
      if (width < 768) await window.getByRole('button', { name: 'Menu' }).click()
      await menu(window).getByRole('link', { name }).click()
    },
    // type writes into a field that has the focus by itself.
    async type(label, text) {
      await field(label).and(window.locator(':focus')).waitFor()
      await window.keyboard.insertText(text)
    },
    async clickAndType(label, text) {
      await field(label).click()
      await person.type(label, text)
    },
    copy: async (label) => copy((await within()).getByRole('button', { name: `Copy: ${label}` })),
    // look checks that the page fits and shows no error. With `accessible`, it runs the slow checks of axe, too.
    async look(name, accessible) {
      assert.ok(await window.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} scrolls sideways`)
      assert.deepEqual(await window.locator('[role=alert][style*=color-red]').allInnerTexts(), [], name)
      if (process.env.KEYRAFT_PICTURES) {
        mkdirSync(pictures, { recursive: true })
        await window.screenshot({ path: `${pictures}newcomers-${name}-${width}.png`, fullPage: !(await window.getByRole('dialog').count()) })
      }
      if (!accessible) return
      await window.evaluate(`${axe}; undefined`)
      const { violations } = await window.evaluate((values) => globalThis.axe.run('main', { runOnly: { type: 'tag', values } }), tags)
      assert.deepEqual(violations.map((v) => `${name}: ${v.id}: ${v.nodes.map((n) => n.target).join(', ')}`), [])
    },
  })
}

// awaitReady waits until a gateway has loaded its first data. The portal shows it as connected before that.
async function awaitReady(listen) {
  for (const end = Date.now() + patience; Date.now() < end; await pause(50)) {
    if ((await fetch(`http://${listen}/readyz`)).ok) return
  }
  assert.fail('the gateway does not become ready')
}

async function signedIn(t, user) {
  const person = await newcomer(t)
  await person.window.goto(`${address}/portal`)
  await person.link('Sign in')
  await enter(person.window, user)
  await heading(person.window, 'Welcome')
  return person
}

test(`an administrator gets from an empty cluster to a revoked token that a gateway refuses in at most ${mostClicks} clicks`, async (t) => {
  const ada = await newcomer(t)
  const { window } = ada
  await window.goto(`${address}/portal`)
  await ada.type('Admin token', process.env.KEYRAFT_TOKEN)
  await ada.button('Use an admin token')
  await heading(window, 'Welcome')
  await ada.look('overview')

  await ada.link('1. Protect an API')
  await ada.type('Name', 'orders')
  await ada.button('Add operation')
  await ada.type('Scopes', 'orders:read')
  await window.getByText('The scope “orders:read” is not registered.').waitFor()
  await ada.look('new-api', true)
  await ada.button('Register scope orders:read')
  await window.getByRole('note').waitFor({ state: 'detached' })
  await ada.button('Save')
  await heading(window, 'orders')
  await ada.look('api')

  await ada.link('Get a key for this API')
  await window.getByRole('dialog', { name: 'Get a key for this API' }).waitFor()
  await ada.type('Name', 'Shop')
  await ada.button('Create')
  await window.getByRole('dialog', { name: 'Client secret' }).waitFor()
  const shell = paste(t, 'sh') // it stays open, and only the copied commands put the token into it
  let commands = 0
  const run = async (command) => {
    shell.type(`echo begin ${++commands}\n${command}\necho end ${commands}`)
    return (await shell.prints(new RegExp(`begin ${commands}\n([^]*)end ${commands}\n`)))[1]
  }
  const printed = await run(await ada.copy('Get a token now'))
  assert.equal(tokensIn(printed).scope, 'orders:read')
  await ada.look('secret')

  await ada.button('Next: Connect a gateway')
  await window.getByRole('dialog', { name: 'Register a gateway' }).waitFor()
  await ada.type('Name', 'edge')
  await ada.button('Create')
  await window.getByRole('dialog', { name: 'edge' }).waitFor()
  // Other tests may use the gateway's usual port. So the environment moves the gateway, and .curlrc sends curl there.
  const gateway = paste(t, await ada.copy('Start the gateway'), { env: { KEYRAFT_GATEWAY_LISTEN: '127.0.0.1:0' } })
  const [, listen] = await gateway.prints(/"listen":"([^"]+)"/)
  await ada.look('gateway-command')
  await awaitReady(listen)
  await run(`echo connect-to = 127.0.0.1:9768:${listen} > .curlrc`)
  const request = await ada.copy('Test it')
  assert.match(await run(request), /^HTTP\/1.1 204/)

  await ada.button('Next: Revoke a token')
  ada.clicks++ // to select the terminal's last line, which is the token
  await ada.type('The token', printed.trim().split('\n').at(-1))
  await window.getByText('Who is affected').waitFor()
  await ada.button('Revoke')
  await window.getByText('Every gateway has confirmed.').waitFor()
  assert.match(await run(request), /^HTTP\/1.1 401[^]*X-Keyraft-Reason: revoked/i)
  await window.getByRole('cell', { name: /^edge/ }).waitFor()
  await ada.look('revoked', true)
  t.diagnostic(`${ada.clicks} clicks at ${width} pixels`)
  assert.ok(ada.clicks > 10 && ada.clicks <= mostClicks, `${ada.clicks} clicks`)

  await ada.menu('Overview')
  await window.getByText('4 of 4 done').waitFor()
  await window.getByText('Every gateway is up to date.').waitFor()
  await ada.look('dashboard', true)
})

test('a developer finds an API and gets a key for it; an end user signs in to the developer’s program, and takes that back', async (t) => {
  await admin('POST', '/roles', { name: 'treasurer' })
  await admin('POST', '/scopes', { name: 'bills:read', display_name: 'See your bills' })
  await admin('POST', '/scopes', { name: 'bills:pay', display_name: 'Pay your bills', roles: ['treasurer'] })
  await admin('POST', '/apis', { name: 'bills', subscription: 'self_service', context: '/bills', audience: ['https://bills.example'], operations: [{ method: 'GET', path: '/*', scopes: ['bills:read'] }, { method: 'POST', path: '/{id}/pay', scopes: ['bills:pay'] }] })
  await admin('POST', '/apis', { name: 'salaries', audience: ['https://salaries.example'], subscription: 'self_service', subscription_role: 'treasurer' })
  const site = createServer((_, response) => response.end('The developer’s program'))
  await new Promise((done) => site.listen(0, '127.0.0.1', done))
  t.after(() => site.close().closeAllConnections())

  const bob = await signedIn(t, await newDeveloper())
  const { window } = bob
  await bob.link('1. Get a key')
  await window.getByRole('link', { name: 'bills' }).waitFor()
  await window.getByRole('row').filter({ hasText: 'salaries' }).getByText('by approval').waitFor()
  await bob.look('catalogue')
  await bob.link('bills')
  await window.getByRole('row').filter({ hasText: 'Pay your bills' }).getByText('needs a role').waitFor()
  await bob.look('catalogue-api', true)
  await bob.button('Get a key for this API')
  await bob.type('Name', 'Budget')
  await window.getByLabel('Choose the grant types').check()
  await bob.button('Create')
  await window.getByRole('dialog', { name: 'Get a key', exact: true }).waitFor()
  await bob.clickAndType('Grant types', 'authorization')
  await window.getByRole('option', { name: 'authorization_code' }).click()
  await window.getByRole('heading', { name: 'Get a key' }).click() // closes the dropdown
  await bob.clickAndType('Redirect URI 1', `http://127.0.0.1:${site.address().port}/callback`)
  await bob.button('Get a key')
  await window.getByRole('dialog', { name: 'Client secret' }).waitFor()
  const claimsOf = async (program) => JSON.parse(Buffer.from(tokensIn(await program.output).access_token.split('.')[1], 'base64url'))
  const own = await claimsOf(paste(t, await bob.copy('Get a token now')))
  assert.deepEqual([[own.aud].flat(), own.scope], [['https://bills.example'], 'bills:read'])
  const secret = await bob.copy('Client secret')
  await bob.button('Close')
  await tab(window, 'Examples')
  await window.getByLabel('Example for').selectOption({ label: 'A user signs in with a browser' })
  await window.getByRole('tab', { name: 'openid-client' }).click()
  const program = paste(t, 'node example.mjs', { env: { CLIENT_SECRET: secret }, files: { 'example.mjs': await bob.copy('openid-client') } })
  await bob.look('developer-key', true)

  const user = await newUser()
  const eve = await newcomer(t)
  await eve.window.goto((await program.prints(/(http\S+)\n/))[1])
  await enter(eve.window, user)
  await heading(eve.window, 'Allow access?')
  await eve.window.getByText('See your bills').waitFor()
  await eve.look('consent')
  await press(eve.window, 'Allow')
  program.type(eve.window.url())
  assert.equal((await claimsOf(program)).sub, user.id)
  await eve.window.goto(`${address}/portal/users`) // a link that was meant for somebody else
  await eve.link('Sign in')
  await eve.window.getByText('Your account may not open this page.').waitFor()
  await eve.link('Go to the start page')
  await heading(eve.window, 'Welcome')
  await press(eve.window, 'My account')
  await heading(eve.window, 'Your account')
  await eve.look('account')
  await press(eve.window, eve.window.getByRole('button', { name: /^Revoke access: Budget/ }))
  assert.deepEqual((await admin('GET', `/users/${user.id}/consents`)).items.filter((c) => c.client_id === own.client_id), [])
})

test('an operator who signs in with an account learns why the cluster is closed, and gets there', async (t) => {
  const olga = await signedIn(t, await newUser({ roles: ['admin'] }))
  const { window } = olga
  await olga.menu('Cluster needs an admin token')
  await window.getByText('Only cluster operators can open').waitFor()
  await olga.look('no-cluster', true)
  await olga.clickAndType('Admin token', process.env.KEYRAFT_TOKEN)
  await olga.button('Use an admin token')
  await window.getByRole('button', { name: 'Add a node' }).waitFor()
  await olga.look('cluster')
  await olga.menu('Gateways')
  await window.getByRole('heading', { name: 'Try a gateway' }).waitFor()
})
