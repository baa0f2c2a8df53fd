// API keys in the portal: create one, see it once, regenerate it, and revoke it with a receipt.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin } from '../lib/keyraft.mjs'
import { heading, launch, quit, visit } from './browser.mjs'

before(launch)
after(quit)

test('an API key is shown once, regenerated and revoked', async (t) => {
  const api = `keyed-${Date.now()}`
  const token = process.env.KEYRAFT_TOKEN
  await admin('POST', '/apis', { name: api, context: `/${api}`, sandbox: true })
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
  const app = await (await fetch(`${address}/devportal/v1/applications`, { method: 'POST', headers, body: JSON.stringify({ name: api }) })).json()
  await admin('POST', '/subscriptions', { api, application: app.id, key_type: 'SANDBOX' })

  const window = await visit(t)
  await window.goto(`${address}/portal/applications/${app.id}?tab=api-keys`)
  await window.getByLabel('Admin token', { exact: true }).fill(token)
  await window.getByRole('button', { name: 'Use an admin token' }).click()
  await heading(window, api)

  const dialog = window.getByRole('dialog')
  const shown = async () => {
    const once = dialog.filter({ hasText: 'This value is shown only once.' })
    await once.locator('pre').nth(1).waitFor() // the request follows once its API is known
    const [key, curl] = await once.locator('pre').allInnerTexts()
    assert.match(key, /^krk1_[0-9A-Za-z]{49}$/)
    assert.ok(curl.includes(`ApiKey: ${key}`), curl)
    await once.getByRole('button', { name: 'Close' }).last().click()
    return key
  }
  await window.getByRole('button', { name: 'New API key' }).click()
  await dialog.getByLabel('Key type').selectOption('sandbox')
  await dialog.getByRole('button', { name: 'Create' }).click()
  const first = await shown()
  await window.getByRole('cell', { name: 'sandbox', exact: true }).waitFor()

  await window.getByRole('cell', { name: 'All subscribed' }).waitFor()

  const change = (body) => fetch(`${address}/devportal/v1/applications/${app.id}`, { method: 'PATCH', headers, body: JSON.stringify(body) })
  const owner = await admin('POST', '/users', { username: api })
  await change({ owner: owner.id })
  await admin('PATCH', `/users/${owner.id}`, { enabled: false })
  await window.reload()
  await window.getByRole('cell', { name: 'The application has no enabled owner and no group.' }).waitFor()
  const notice = window.getByRole('status').filter({ hasText: `No longer in the team: ${api}` })
  await notice.getByRole('link', { name: 'API key' }).waitFor()
  await admin('POST', '/groups', { name: api })
  await change({ groups: [api] })

  await window.getByRole('button', { name: 'Regenerate' }).click()
  await dialog.getByRole('button', { name: 'Regenerate' }).click()
  assert.notEqual(await shown(), first)
  await notice.waitFor({ state: 'detached' })

  await window.getByRole('button', { name: 'Revoke API key' }).click()
  await dialog.getByRole('button', { name: 'Revoke API key' }).click()
  await window.getByText('No API keys yet.').waitFor()

  await window.getByRole('button', { name: 'New API key' }).click()
  await dialog.getByLabel('Key type').selectOption('sandbox')
  await dialog.getByRole('combobox', { name: 'Only for these APIs' }).fill(api)
  await window.getByRole('option', { name: api }).click()
  await dialog.getByLabel('Name', { exact: true }).click()
  await dialog.getByRole('button', { name: 'Create' }).click()
  await shown()
  await window.getByRole('cell', { name: api, exact: true }).waitFor()
})

const signIn = async (t, page) => {
  const window = await visit(t)
  await window.goto(`${address}/portal${page}`)
  await window.getByLabel('Admin token', { exact: true }).fill(process.env.KEYRAFT_TOKEN)
  await window.getByRole('button', { name: 'Use an admin token' }).click()
  return window
}

// createKey sends the form for an API key, and checks that the example calls the API's operation.
const createKey = async (window, api) => {
  await window.getByRole('dialog', { name: 'New API key' }).getByRole('button', { name: 'Create' }).click()
  const once = window.getByRole('dialog').filter({ hasText: 'This value is shown only once.' })
  await once.getByText(`curl -sS -i -X POST https://llm.example/${api}/v1/messages`).waitFor()
  const [key, curl] = await once.locator('pre').allInnerTexts()
  assert.ok(curl.includes(`-H 'ApiKey: ${key}'`), curl)
  await once.getByRole('button', { name: 'Close' }).last().click()
}

const createModelAPI = async (name, more) => {
  await admin('POST', '/apis', { name, context: `/${name}`, address: `https://llm.example/${name}`, operations: [{ method: 'POST', path: '/v1/messages' }], ...more })
  return name
}

test('an API that accepts only API keys leads to one', async (t) => {
  const api = await createModelAPI(`only-${Date.now()}`, { access_tokens: false })
  const window = await signIn(t, `/catalogue?api=${api}`)
  await window.getByText('API_KEY', { exact: true }).waitFor()
  assert.deepEqual(await window.getByLabel('Call with').locator('option').allInnerTexts(), ['An API key'])

  await window.getByRole('button', { name: 'Get a key for this API' }).click()
  await window.getByRole('dialog').getByLabel(/^Name/).fill(api)
  await window.getByRole('dialog').getByRole('button', { name: 'Create' }).click()
  await createKey(window, api)
  await window.getByText('The application uses API keys').waitFor()

  await window.getByRole('button', { name: 'Get a key for this API' }).click()
  await createKey(window, api)
})

test('an API that accepts tokens too offers an API key as a choice', async (t) => {
  const api = await createModelAPI(`both-${Date.now()}`)
  const window = await signIn(t, `/catalogue?api=${api}`)
  await window.getByRole('button', { name: 'Get a key for this API' }).click()
  await window.getByRole('dialog').getByLabel(/^Name/).fill(api)
  await window.getByLabel('Get an API key instead').check()
  await window.getByRole('dialog').getByRole('button', { name: 'Create' }).click()
  await createKey(window, api)

  await window.getByRole('button', { name: 'Get a key for this API' }).click()
  await window.getByRole('button', { name: 'Get an API key instead' }).click()
  await createKey(window, api)
})
