// The portal's page for webhooks.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { after, before, test } from 'node:test'
import { address, admin } from '../lib/keyraft.mjs'
import { heading, launch, quit, visit } from './browser.mjs'
import { open } from './menu.mjs'

before(launch)
after(quit)

test('an administrator adds a webhook, sees why it fails, skips an event and replays it', async (t) => {
  const name = `crm-${Date.now()}`
  const got = []
  const receiver = createServer(async (request, response) => {
    const { data } = await json(request)
    const isRefused = data.target === `${name}-bad` && !got.includes(`${name}-good`)
    if (!isRefused) got.push(data.target)
    response.writeHead(isRefused ? 500 : 204).end()
    receiver.emit(`got ${isRefused ? '' : data.target}`)
  }).listen(0, '127.0.0.1')
  await once(receiver, 'listening')
  t.after(() => { receiver.close(); receiver.closeAllConnections() })

  const window = await visit(t, { allowed: /status of 40[04]/ })
  const field = (label) => window.locator('input').and(window.getByLabel(new RegExp(`^${label}( \\*)?$`))).last()
  const press = (name, within = window) => within.getByRole('button', { name, exact: true }).click()
  const dialog = window.getByRole('dialog')
  await window.goto(`${address}/portal`)
  await window.getByLabel('Admin token', { exact: true }).fill(process.env.KEYRAFT_TOKEN)
  await press('Use an admin token')
  await heading(window, 'Welcome')
  await open(window, 'Webhooks')
  await window.getByRole('link', { name: 'New webhook' }).click()
  await heading(window, 'New webhook')
  await field('Name').fill(name)
  await field('Events').fill('role.create')
  await window.keyboard.press('Enter')
  await field('URL').fill('https://0.0.0.0:0')
  await press('Save')
  await window.getByText('outbound_allow').waitFor()
  await field('URL').fill(`http://127.0.0.1:${receiver.address().port}`)
  await press('Save')
  await dialog.getByText(/^whsec_/).waitFor()
  await window.getByRole('dialog').getByRole('button', { name: 'Close', exact: true }).filter({ hasText: 'Close' }).click()
  await heading(window, name)
  await press('Send a test event')
  await window.getByText('The receiver accepted the test event.').waitFor()

  await admin('POST', '/roles', { name: `${name}-bad` })
  await admin('POST', '/roles', { name: `${name}-good` })
  await window.getByText('the receiver answered 500').waitFor()
  await window.getByText('(waiting: 2)').waitFor()
  const skipped = once(receiver, `got ${name}-good`)
  await press('Skip this event')
  await press('Skip this event', dialog)
  await skipped
  assert.equal(got.includes(`${name}-bad`), false)
  await dialog.waitFor({ state: 'hidden' })

  const replayed = once(receiver, `got ${name}-bad`)
  await press('Replay')
  await press('Replay', dialog)
  await replayed
  await window.getByText('Up to date').waitFor()
  await press('Delete')
  await press('Delete', dialog)
  await heading(window, 'Webhooks')
  await assert.rejects(admin('GET', `/webhooks/${name}`))
})
