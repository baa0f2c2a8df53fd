// From an empty cluster to an API that is guarded, and back to a refusal, all in the portal:
// what an operator, an administrator and a developer do there, with a real gateway at the
// end. KEYRAFT_BIN is the program, KEYRAFT_PARTNER and KEYRAFT_PARTNER_TOKEN another
// company's authorization server. This file is no *.test.mjs, since it needs three nodes.

import assert from 'node:assert/strict'
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { address, admin } from '../lib/keyraft.mjs'
import { heading, launch, quit, visit } from './browser.mjs'
import { tab } from './menu.mjs'
import { becomes, startGateway } from './gateway.mjs'
import { hands } from './keyboard.mjs'

const partner = process.env.KEYRAFT_PARTNER
const pictures = new URL('../../../build/browser/', import.meta.url).pathname

before(launch)
after(quit)

// invitation lets this cluster register clients at the partner's, who says what they may do.
async function invitation() {
  const ask = async (method, path, body) => {
    const answer = await fetch(`${partner}/admin/v1/${path}`, { method, headers: { authorization: `Bearer ${process.env.KEYRAFT_PARTNER_TOKEN}`, 'content-type': 'application/json' }, body: JSON.stringify(body) })
    assert.ok(answer.ok, `${path}: ${answer.status}`)
    return answer.json()
  }
  await ask('PATCH', 'tenants/default', { scope_patterns: ['orders:.*'] })
  await ask('PUT', 'registration-policy', { grant_types: ['client_credentials'], scopes: ['orders:read'] })
  return (await ask('POST', 'initial-access-tokens', { uses: 5 })).token // the check needs some too
}

let pictured = 0
// picture saves two screenshots if KEYRAFT_PICTURES is set. They are slow, and nothing checks them.
const picture = async (window, name) => {
  if (!process.env.KEYRAFT_PICTURES) return window.setViewportSize({ width: 1280, height: 900 })
  mkdirSync(pictures, { recursive: true })
  const number = String(++pictured).padStart(2, '0')
  for (const [width, colorScheme] of [[1280, 'light'], [360, 'dark']]) {
    await window.setViewportSize({ width, height: 900 })
    await window.emulateMedia({ colorScheme })
    await window.waitForTimeout(300) // the menu slides
    await window.screenshot({ path: join(pictures, `story-${number}-${name}-${width}.png`), fullPage: true })
  }
  await window.setViewportSize({ width: 1280, height: 900 })
}

// The cluster's page asks another node when its own is silent, as in the moment of a restore.
const allowed = /fetched http:\S+\/admin\/v1\/cluster\/watch$/

// seen wraps a test: where it fails, there is a picture of what each of its windows showed.
const seen = (walk) => async (t) => {
  const windows = []
  try {
    await walk(t, async () => windows[windows.push(await visit(t, { allowed })) - 1])
  } catch (err) {
    for (const [i, window] of windows.entries()) await window.screenshot({ path: join(pictures, `story-failed-${i}.png`), fullPage: true })
    throw err
  }
}

const open = (window, page) => hands(window).open(page)
const button = (window, name) => window.getByRole('button', { name, exact: true })
const field = (window, label) => window.locator('input, select, textarea').and(window.getByLabel(new RegExp(`^${label.replace(/[()]/g, '\\$&')}( \\*)?$`))) // the star of what is needed
const closed = (window) => window.getByRole('dialog').first().waitFor({ state: 'detached' })
// shown are the values that a dialog shows this once.
const shown = async (window, by) => {
  await window.getByRole('dialog').getByText('This value is shown only once.').waitFor()
  await window.getByRole('dialog').nth(1).waitFor({ state: 'detached' }) // the form's dialog fades out
  const values = await window.getByRole('dialog').last().locator('pre').allInnerTexts()
  await by.button('Close')
  await closed(window)
  return values
}

test('from an empty cluster to a gateway that lets a token pass, and refuses it once it is revoked, by keyboard; and a backup', seen(async (t, visitor) => {
  const password = 'correct horse battery staple'
  const signIn = async (username) => {
    const window = await visitor()
    const by = hands(window)
    await window.goto(`${address}/portal`)
    await by.link('Sign in')
    await heading(window, 'Sign in')
    await by.write({ 'User name': username, Password: password })
    await by.button('Sign in')
    await heading(window, 'Welcome')
    return [window, by]
  }
  const operator = await visitor()
  const op = hands(operator)
  await operator.goto(`${address}/portal`)
  await picture(operator, 'sign-in')
  await op.write({ 'Admin token': process.env.KEYRAFT_TOKEN })
  await op.button('Use an admin token')
  await heading(operator, 'Welcome')
  await picture(operator, 'empty')
  await open(operator, 'Users')
  await picture(operator, 'no-users')
  await op.button('New user')
  await op.write({ 'User name': 'ada', Password: password })
  await op.tick('Must change the password at the first login', false)
  await op.tick('Administrator')
  await op.button('Create')
  await heading(operator, 'ada')
  await open(operator, 'Gateways')
  await op.button('Register a gateway')
  await op.write({ Name: 'edge' })
  await op.button('Create')
  await picture(operator, 'gateway')
  const ask = await startGateway(t, (await shown(operator, op))[0])

  const [ada, boss] = await signIn('ada')
  await open(ada, 'Key managers')
  await boss.link('Add a key manager')
  await boss.write({ 'Discovery URL': `${partner}/.well-known/openid-configuration`, Name: 'partner', 'Initial access token': await invitation() })
  await picture(ada, 'new-key-manager')
  await boss.button('Save')
  await heading(ada, 'partner')
  await boss.button('Run check')
  await ada.getByRole('status').getByText('✓').first().waitFor()
  await boss.tab('Clients and scopes')
  await button(ada, 'Compare').click()
  await open(ada, 'Users') // it goes on meanwhile
  await open(ada, 'Key managers')
  await ada.getByRole('link', { name: 'partner' }).click()
  await tab(ada, 'Clients and scopes')
  await ada.getByText(/^(Both sides have the same clients|No client is missing)/).waitFor()
  await picture(ada, 'key-manager')

  await open(ada, 'Scopes and roles')
  await boss.button('New role')
  await boss.write({ Name: 'clerk' })
  await boss.button('Create')
  await ada.getByRole('cell', { name: 'clerk', exact: true }).waitFor()
  await closed(ada)
  await boss.button('New scope')
  await boss.write({ Name: 'orders:read', 'Display name': 'See your orders' })
  await boss.pick('Required role (any of these)', 'clerk')
  await boss.button('Create')
  await ada.getByRole('cell', { name: 'orders:read' }).waitFor()
  await closed(ada)
  await picture(ada, 'scopes')
  await open(ada, 'Users')
  await boss.button('New user')
  await boss.write({ 'User name': 'bob', Password: password })
  await boss.tick('Must change the password at the first login', false)
  await boss.tick('Developer')
  await boss.button('Create')
  await heading(ada, 'bob')
  await closed(ada)
  await boss.tab('Settings')
  await boss.pick('Roles', 'clerk')
  await boss.button('Save')
  await picture(ada, 'user')

  await open(ada, 'APIs')
  await picture(ada, 'no-apis')
  await boss.link('Add an API')
  await boss.write({ Name: 'orders', 'Context': '/orders' })
  await boss.tick('All key managers', false)
  await boss.pick('Key managers', 'partner')
  await boss.button('Add operation')
  await boss.write({ Path: '/*', Scopes: 'orders:read' })
  await picture(ada, 'api')
  await boss.button('Save')
  await heading(ada, 'orders')

  const [bob, dev] = await signIn('bob')
  await dev.link('API catalogue')
  await dev.link('orders')
  await dev.button('Ask for access')
  await bob.getByRole('dialog').waitFor()
  await dev.write({ Name: 'Shop' })
  await dev.button('Ask for access')
  await heading(bob, 'Shop')
  await open(ada, 'Subscriptions')
  await boss.button('Review')
  await boss.button('Approve')
  await ada.getByRole('cell', { name: 'active' }).waitFor()
  await picture(ada, 'subscriptions')
  await bob.reload()
  await dev.button('Get a key for this API')
  await field(bob, 'Key type').waitFor()
  await picture(bob, 'new-key')
  await dev.button('Get a key')
  const [client] = await shown(bob, dev)
  await dev.button('Get a test token')
  const token = await bob.locator('pre', { hasText: /^eyJ/ }).innerText()
  await picture(bob, 'key')

  await becomes(() => ask(token), '204')
  await open(ada, 'Would this token pass?')
  await boss.write({ Token: token, API: 'orders' })
  await boss.button('Try it')
  await ada.getByRole('heading', { name: 'The token is accepted.' }).waitFor()
  await picture(ada, 'explain')

  await open(operator, 'Cluster')
  await operator.getByRole('figure', { name: 'Tokens per second' }).getByText(/refused 0\/s/).waitFor() // the figures have begun
  await open(ada, 'Applications')
  await boss.link('Shop')
  await heading(ada, 'Shop')
  await boss.link('partner')
  await boss.link('Revoke all tokens')
  await heading(ada, 'Revoke tokens')
  assert.equal(await field(ada, 'Client ID').inputValue(), client)
  await boss.button('Revoke')
  await ada.getByText('Every gateway has confirmed.').waitFor()
  await ada.getByRole('cell', { name: 'edge' }).waitFor()
  assert.equal(await ask(token), '401 revoked') // it has confirmed: no wait
  await picture(ada, 'revoked')
  // How long a change takes to the gateways is told of those that are made while the page looks.
  let changes = 0
  await becomes(async () => {
    await admin('POST', '/revocations?force=true', { subject: `nobody-${++changes}` })
    return operator.getByText(/at gateways, median [\d.]+ ms/).isVisible()
  }, true)
  await picture(operator, 'cluster')

  const saving = operator.waitForEvent('download')
  await button(operator, 'Download a backup').click()
  const saved = await saving
  await operator.getByText(/Downloaded: /).waitFor()
  await operator.locator('input[type=file]').setInputFiles({ name: 'all.snapshot', mimeType: 'application/octet-stream', buffer: readFileSync(await saved.path()) })
  await button(operator, 'Show what would change').click()
  await operator.getByText('No record differs from the backup.').waitFor()
  await button(operator, 'Restore a backup').click()
  await field(operator, 'Type all.snapshot to confirm').fill('all.snapshot')
  await operator.getByRole('dialog').getByRole('button', { name: 'Restore a backup' }).click()
  await operator.getByText(/Restored: epoch \d/).waitFor()
  assert.equal(await ask(token), '401 revoked') // whatever the backup says
}))
