// What can befall a write: the network is cut, the login is too old, a colleague is quicker, the answer is lost, the button is
// pressed twice. sweep takes one form of sweep-forms.mjs through all of that, and it must end as one deliberate act does.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { address } from '../lib/keyraft.mjs'
import { isReal } from './browser.mjs'
import { signedIn } from './people.mjs'

// api calls the admin API, or the developers' for a path that begins with /applications.
export async function api(method, path, body) {
  const answer = await fetch(`${address}/${path.startsWith('/applications') ? 'devportal' : 'admin'}/v1${path}`, {
    method,
    headers: { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}`, 'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json' },
    body: JSON.stringify(body),
  })
  const text = await answer.text()
  assert.ok(answer.ok, `${method} ${path}: ${answer.status} ${text}`)
  return text && JSON.parse(text)
}

// listForms returns the components of the portal that hold a form which writes, and those that hold a form outside the frame.
export function listForms() {
  const source = new URL('../../../web/portal/src/', import.meta.url)
  const parts = readdirSync(source, { recursive: true }).filter((name) => name.endsWith('.tsx')).flatMap((file) =>
    readFileSync(new URL(file, source), 'utf8').split(/^(?:export )?const /m).map((code) => ({ name: `${file.slice(0, -4)} ${/^\w*/.exec(code)}`, code })))
  const having = (form) => parts.filter(({ code }) => form.test(code)).map(({ name }) => name).sort()
  return { writing: having(/<Form\s+(?!\s|reads)/), bare: having(/<form\s/) }
}

export const operator = (t, options) => signedIn(t, undefined, { allowed: /status of 4|net::ERR_(FAILED|INTERNET_DISCONNECTED)/, ...options })

export const isWrite = (r) => r.method() !== 'GET' && isReal(r) && !r.postData()?.includes('"dry_run":true') && !/(preview|discover|passes|\/portal\/session)$/.test(new URL(r.url()).pathname)

// befall hands the page's writes to mishap while steps run, and returns how many there were.
export async function befall(window, mishap, steps) {
  let writes = 0
  const handle = (route) => (isWrite(route.request()) ? mishap(route, ++writes) : route.fallback())
  await window.route('**/v1/**', handle)
  await steps()
  await window.unroute('**/v1/**', handle)
  return writes
}

// A node gives this answer only 15 minutes after a login.
export const refuseOldLogin = (route) => route.fulfill({
  status: 401, headers: { 'www-authenticate': 'Bearer error="insufficient_user_authentication"' }, json: { code: 'insufficient_user_authentication', detail: 'sign in again' },
})

export async function loseAnswer(route) {
  const answer = await route.fetch({ headers: await route.request().allHeaders() })
  assert.ok(answer.ok(), await answer.text())
  await route.abort()
}

const keyOf = (exchange) => exchange.request().headers()['idempotency-key']
const timeless = (record) => JSON.stringify(record, (name, value) => (['generation', 'updated_at', 'status'].includes(name) ? undefined : value))

// fill opens a form, and enters its input.
export async function fill(person, { row, opens = [], types = {}, prepare }) {
  for (const name of opens) await person.button(name, row && person.row(row))
  await prepare?.(person)
  for (const [label, text] of Object.entries(types)) await person.field(label).fill(text)
}

export async function sweep(person, form) {
  const { window, main, dialog } = person
  const { page, opens = [], types = {}, presses = 'Save', agrees, creates, edits, theirs, shows, once, goesOn } = form
  const within = opens.length ? dialog.first() : main
  const button = within.getByRole('button', { name: presses, exact: true }).last()
  const settles = () => window.locator('form[aria-busy=true]').waitFor({ state: 'detached' })
  const says = async (text) => {
    const submit = within.locator('.submit') // other parts of the page may report the network too
    await ((await submit.count()) ? submit : within).getByRole('alert').filter({ hasText: text }).first().waitFor()
    await settles()
  }
  const count = async () => (await api('GET', creates)).items.length
  const read = async () => timeless(creates ? await count() : await api('GET', edits ?? '/audit?hide_logins=true&limit=1000'))
  const assertKept = async () => {
    for (const [label, text] of Object.entries(types)) assert.equal(await person.field(label).inputValue(), text, label)
  }
  const press = async (isAsked = agrees) => {
    await button.focus() // closes any dropdown that covers it
    await button.dblclick()
    if (isAsked) await dialog.last().getByRole('button', { name: agrees, exact: true }).click()
  }

  await window.goto(`${address}/portal${page}`)
  await fill(person, form)
  await button.waitFor()
  const before = await read()

  // A write that was kept back would be sent when the network returns, and be counted below.
  await window.context().setOffline(true)
  await press(false)
  await says(/can’t be reached|did not arrive/)
  await assertKept()
  if (opens.length) {
    await within.getByRole('button', { name: 'Close', exact: true }).click()
    await dialog.waitFor({ state: 'detached' })
  }
  const refused = await befall(window, refuseOldLogin, async () => {
    await window.context().setOffline(false)
    if (opens.length) await fill(person, form)
    await press()
    await says('Sign in again')
  })
  assert.equal(refused, 1, 'writes after one double click')
  await assertKept()
  assert.equal(await read(), before, 'a write that failed or was cancelled has happened')

  if (theirs) {
    const clash = form.clash ?? Object.fromEntries(Object.entries(form.stores).filter(([, value]) => value === 'mine').map(([name]) => [name, 'theirs']))
    await api(form.isPut ? 'PUT' : 'PATCH', edits, { ...(form.isPut && await api('GET', edits)), ...theirs, ...clash })
    const changed = await read()
    await press(false)
    await says('somebody else changed this record')
    await assertKept()
    assert.equal(await read(), changed, 'a write has passed a change that its author had not seen')
  }

  const unwritten = await read()
  let key
  const lost = await befall(window, (route) => ((key = keyOf(route)), loseAnswer(route)), async () => {
    await press()
    await says('may or may not have been done')
  })
  assert.equal(lost, 1, 'writes after one double click')
  const written = await read()
  if (!goesOn) assert.notEqual(written, unwritten, 'the write whose answer was lost has not happened')

  const isDone = (r) => r.ok() || (r.status() === 404 && r.request().method() === 'DELETE')
  const [repeat] = await Promise.all([window.waitForResponse((r) => isWrite(r.request()) && isDone(r)), press(false)])
  if (!edits) assert.equal(keyOf(repeat), key) // an edit that the page has seen stored has nothing left to send
  await settles()
  if (once) {
    await window.getByText('This value is shown only once.').waitFor()
    await window.keyboard.press('Escape')
    await window.locator('[data-once]').getByRole('button', { name: 'Close', exact: true }).click()
  }
  if (shows) await main.getByText(shows, { exact: true }).first().waitFor()
  await window.getByRole('alert').first().waitFor({ state: 'detached' })
  if (creates) assert.equal(await count(), Number(before) + 1)
  else if (!form.logsRepeats) assert.equal(await read(), written, 'the repeat has changed something')
  if (!edits) return

  const stored = await api('GET', edits)
  for (const [name, value] of Object.entries({ ...theirs, ...form.stores })) assert.deepEqual(stored[name], value, name)
  if (!opens.length) await assertKept()
}
