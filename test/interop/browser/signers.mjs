// The portal chooses and shows the signer of a key. The server has the signer "hsm".

import { after, before, test } from 'node:test'
import { address } from '../lib/keyraft.mjs'
import { heading, launch, quit, visit } from './browser.mjs'
import { open } from './menu.mjs'

before(launch)
after(quit)

test('a rotation gives the next key to the chosen signer', async (t) => {
  const window = await visit(t)
  await window.goto(`${address}/portal`)
  await window.getByLabel('Admin token', { exact: true }).fill(process.env.KEYRAFT_TOKEN)
  await window.getByRole('button', { name: 'Use an admin token' }).click()
  await heading(window, 'Welcome')
  await open(window, 'Signing keys')
  await window.getByRole('button', { name: 'Rotate now', exact: true }).click()
  const dialog = window.getByRole('dialog')
  await dialog.getByLabel('Algorithm').selectOption('ES256')
  await dialog.getByLabel('Signer').selectOption('hsm')
  await dialog.getByRole('button', { name: 'Rotate now' }).click()
  await dialog.getByText(/is published and signs from/).waitFor()
  await window.keyboard.press('Escape')
  await window.getByRole('row').filter({ hasText: 'ES256' }).filter({ hasText: 'hsm' }).waitFor()
})
