// Input is never lost or changed, and nothing is done that was not meant.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { merge } from '../../../web/portal/src/parts/merge.ts'
import { address, newUser } from '../lib/keyraft.mjs'
import { heading, launch, quit, told } from './browser.mjs'
import { menu } from './menu.mjs'
import { signedIn } from './people.mjs'
import { api, befall, operator, refuseOldLogin } from './sweep.mjs'

before(launch)
after(quit)

const save = async ({ button, window }) => {
  await button('Save')
  await window.getByText('Saved.').waitFor()
  await window.locator('form[aria-busy=true]').waitFor({ state: 'detached' })
}

test('an old form reopens no operation that a colleague has closed', async (t) => {
  const ada = await operator(t)
  await api('POST', '/apis', { name: 'orders', operations: [{ path: '/a' }, { path: '/b' }] })
  await ada.go('/apis/orders?tab=operations', 'orders')
  await ada.field('Path').fill('/c')
  await api('PATCH', '/apis/orders', { operations: [{ path: '/a', closed: true }, { path: '/b' }] })
  await ada.button('Save')
  await told(ada.window, 'path: /a, closed')
  await ada.picture('conflict')
  await save(ada)
  assert.deepEqual((await api('GET', '/apis/orders')).operations.map((o) => [o.path, Boolean(o.closed)]), [['/a', true], ['/c', false]])
})

test('an edit stays with its row or line, whatever a colleague does to the list', () => {
  const row = (path, more) => ({ method: 'GET', path, public: false, scopes: '', ...more })
  const base = [row('/a'), row('/b')]
  const mine = [row('/a', { public: true }), row('/b')]
  assert.deepEqual(merge(base, mine, [row('/secret'), row('/b')]), [row('/secret'), row('/b')])
  assert.deepEqual(merge(base, mine, [row('/b')]), [row('/b')])
  assert.deepEqual(merge(base, [row('/a2'), row('/b')], [row('/b')]), [row('/b')])
  assert.deepEqual(merge(base, mine, [row('/b'), row('/c'), row('/a', { scopes: 'x' })]), [row('/a', { public: true, scopes: 'x' }), row('/c'), row('/b')])
  assert.deepEqual(merge(base, mine, [row('/a')]), [mine[0]])
  assert.deepEqual(merge(mine, [row('/a2', { public: true }), row('/b')], base), [row('/a2'), row('/b')])

  const claims = (...texts) => merge(...texts, 'bound_claims')
  assert.equal(claims('repo = a', 'repo = a\nenv = prod', 'repo = b\nref = main'), 'repo = b\nref = main\nenv = prod')
  assert.equal(claims('repo = a\nenv = x', 'repo = b\nenv = x', 'env = x'), 'env = x')
  assert.equal(claims('', 'env = prod', 'ref = main'), 'ref = main\nenv = prod')
  assert.deepEqual(merge({ hosts: 'a\nb' }, { hosts: 'a\nb\nc' }, { hosts: 'b' }), { hosts: 'b\nc' })
  assert.equal(merge('{\n"a": 1\n}', '{\n"a": 2\n}', '{\n"a": 3\n}', 'attributes'), '{\n"a": 2\n}')
})

test('a file that is not UTF-8 is refused, unless its mark says UTF-16', async (t) => {
  const ada = await operator(t)
  const document = 'openapi: 3.0.3\ninfo: {title: Shop, version: "1", description: Müller}\npaths: {/a: {get: {responses: {}}}}\n'
  const choose = (buffer) => ada.main.locator('input[type=file]').setInputFiles({ name: `${buffer.length}.yaml`, mimeType: 'text/yaml', buffer })
  await ada.go('/apis', 'APIs')
  await ada.window.getByText('Import a document').click()
  await choose(Buffer.from(document, 'latin1'))
  await told(ada.window, 'is not UTF-8')
  await choose(Buffer.from(`\ufeff${document}`, 'utf16le'))
  await ada.main.getByText('This API is new.').waitFor()
})

test('input survives the save of another tab, and leaving it asks first', async (t) => {
  let answer
  const ada = await operator(t, { agrees: (question) => answer(question.message()) })
  const refuse = (leave) => Promise.all([new Promise((asked) => (answer = asked)), leave()])
  await api('POST', '/apis', { name: 'maps' })
  await ada.go('/apis', 'APIs')
  await ada.link('maps')
  await ada.tab('Settings')
  await ada.field('Title').fill('Maps')
  await ada.tab('Operations')
  await ada.button('Add operation')
  await save(ada)

  const [question] = await refuse(() => menu(ada.window).getByRole('link', { name: 'Users' }).click())
  assert.equal(question, 'Discard your unsaved changes?')
  await refuse(() => ada.window.evaluate(() => history.go(-3)))
  await refuse(() => ada.button('New version'))
  await ada.tab('Settings')
  assert.equal(await ada.field('Title').inputValue(), 'Maps')
  await save(ada)
  const { title, operations } = await api('GET', '/apis/maps')
  assert.deepEqual([title, operations.length], ['Maps', 1])

  await menu(ada.window).getByRole('link', { name: 'Users' }).click()
  await ada.button('New user')
  await ada.field('User name').fill('bob')
  await refuse(() => ada.window.keyboard.press('Escape'))
  assert.equal(await ada.field('User name').inputValue(), 'bob')
})

test('a typed secret survives a new login and an ended session, and is never stored', async (t) => {
  const user = await newUser({ roles: ['admin'] })
  const ada = await signedIn(t, user, { allowed: /status of 401/ })
  const { window } = ada
  const secret = 'a-secret-of-her-own-which-is-long-enough'
  const signIn = async (first) => {
    const [other] = await Promise.all([window.context().waitForEvent('page'), window.getByRole('link', { name: 'Sign in again' }).click()])
    await first?.(other)
    await heading(other, 'Sign in')
    await other.getByLabel('User name').fill(user.username)
    await other.getByLabel('Password').fill(user.password)
    await other.getByLabel('Password').evaluate((field) => field.form.requestSubmit()) // the tab may close before a click has ended
  }
  await api('POST', '/clients', { client_id: 'till' })
  await ada.go('/clients/till?tab=secrets', 'till')
  await ada.button('New secret')
  await ada.field('Secret from your secret store').fill(secret)
  await befall(window, refuseOldLogin, async () => {
    await ada.button('Save', ada.dialog)
    await told(window, 'needs a recent login')
  })
  await ada.picture('old-login')
  await signIn()
  await told(window, 'has not been done yet')

  await window.context().clearCookies()
  await ada.button('Save', ada.dialog)
  await window.getByText('Your session has ended.').waitFor()
  await ada.picture('ended-login')
  await signIn((other) => other.getByRole('link', { name: 'Sign in', exact: true }).click())
  await window.getByText('Your session has ended.').waitFor({ state: 'detached' })
  assert.ok(!(await window.evaluate(() => JSON.stringify([localStorage, sessionStorage, history.state]))).includes(secret))
  await ada.confirm('Save')
  const body = new URLSearchParams({ grant_type: 'client_credentials' })
  assert.equal((await fetch(`${address}/oauth2/token`, { method: 'POST', headers: { authorization: `Basic ${btoa(`till:${secret}`)}` }, body })).status, 200)

  await ada.button('New secret')
  await ada.button('Save', ada.dialog)
  await window.getByText('A new secret ends it at once.').waitFor()
  await ada.picture('second-rotation')
})

test('a form shows the defaults that it replaces, and refuses what does not parse', async (t) => {
  const ada = await operator(t)
  const refuses = async (label, text, error) => {
    const before = await ada.field(label).inputValue()
    await ada.field(label).fill(text)
    await ada.button('Save')
    await ada.main.locator('.mantine-InputWrapper-error', { hasText: error }).waitFor()
    await ada.field(label).fill(before)
  }
  await api('POST', '/user-stores', { name: 'DIR', enabled: false, type: 'ldap', urls: ['ldaps://dir.example'], user_base: 'dc=example' })
  await ada.go('/user-stores/DIR?tab=settings', 'DIR')
  await refuses('Attributes to claims', 'mail', 'Write “mail” as name = value.')
  await refuses('Order', '1,5', 'instead of “1,5”')
  await ada.field('Attributes to claims').fill(`${await ada.field('Attributes to claims').inputValue()}\nou = team`)
  await save(ada)
  assert.deepEqual((await api('GET', '/user-stores/DIR')).claim_mapping.map((m) => m.local), ['email', 'name', 'given_name', 'family_name', 'phone_number', 'locale', 'team'])

  await api('POST', '/plans', { name: 'gold' })
  await ada.go('/plans/named/gold?tab=settings', 'gold')
  await refuses('Rate of calls', '0.500', 'Enter a whole number')
  await ada.field('Rate of calls').fill('1,500')
  await save(ada)
  assert.equal((await api('GET', '/plans/gold')).rate.limit, 1500)

  await ada.go('/registration', 'Self-registration')
  await refuses('Maximum number of clients', '0', '0 is not possible here')
})

test('a second click on Stop does not resume the agent, however late it comes', async (t) => {
  const ada = await operator(t)
  const { username: owner } = await newUser()
  const { id } = await api('POST', '/agents', { name: 'counter', owner, purpose: 'Counts', expires_at: Math.floor(Date.now() / 1000) + 86_400 })
  await ada.go(`/agents/${id}`, 'counter')
  const { x, y } = await ada.main.getByRole('button', { name: 'Stop this agent' }).boundingBox()
  await ada.window.mouse.click(x + 20, y + 10)
  await ada.main.getByRole('button', { name: 'Resume' }).waitFor()
  assert.equal(await ada.window.evaluate(([x, y]) => document.elementFromPoint(x, y).textContent, [x + 20, y + 10]), 'Stop this agent')
  await ada.picture('stopped-agent')
  await ada.button('Resume')
  await ada.main.getByText(/^Revoked \(event/).waitFor({ state: 'detached' })
})

test('a sign-out that fails says so, and a broken page leaves the others working', async (t) => {
  const ada = await operator(t, { allowed: /ERR_INTERNET_DISCONNECTED|TypeError/ })
  const { window } = ada
  await window.context().setOffline(true)
  await window.getByRole('button', { name: 'Sign out' }).click()
  await told(window, 'may still be signed in')
  await window.context().setOffline(false)
  await ada.confirm('Close')

  await window.route('**/admin/v1/user-stores', (route) => route.fulfill({ json: { items: [{ name: 'odd' }] } }))
  await window.goto(`${address}/portal/user-stores`)
  await told(window, 'can’t be shown')
  await menu(window).getByRole('link', { name: 'Users' }).click()
  await heading(window, 'Users')
})
