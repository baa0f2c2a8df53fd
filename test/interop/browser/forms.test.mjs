// Forms say that they have saved, show their errors, and keep what was typed.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin } from '../lib/keyraft.mjs'
import { heading, launch, quit, visit } from './browser.mjs'
import { open, tab } from './menu.mjs'

before(launch)
after(quit)

test('forms', async (t) => {
  const tenant = `forms-${Date.now()}`
  await admin('POST', '/tenants', { id: tenant })
  const ask = (method, path, body) => admin(method, path, body, tenant)
  const window = await visit(t, { allowed: /status of 400/ })
  const dialog = window.getByRole('dialog')
  const button = (name) => window.getByRole('button', { name, exact: true })
  const says = (text) => window.getByRole('status').getByText(text, { exact: true })
  await window.goto(`${address}/t/${tenant}/portal`)
  await window.getByLabel('Admin token', { exact: true }).fill(process.env.KEYRAFT_TOKEN)
  await button('Use an admin token').click()

  await t.test('saving says so, in a live region that was there before; a refusal does not', async () => {
    await open(window, 'Token policy')
    const region = await window.locator('.notice[role=status]:empty').elementHandle()
    const firstField = await window.getByLabel('ID tokens').elementHandle()
    await firstField.fill('2')
    await button('Save').click()
    await says('Saved.').waitFor()
    assert.equal(await region.textContent(), 'Saved.')
    await firstField.waitForElementState('hidden') // a new form replaces this one after the notice
    await window.getByLabel('ID tokens').fill('long')
    await button('Save').click()
    await window.getByText('a duration is needed').waitFor()
    assert.equal(await region.textContent(), '')
  })

  await t.test('no dropdown hides an error, and a missing role is created inside the dialog', async () => {
    for (const name of ['cook', 'driver', 'guard']) await ask('POST', '/roles', { name })
    await open(window, 'Scopes and roles')
    await button('New scope').click()
    await dialog.getByLabel(/^Name/).fill('orders:read')
    const roles = dialog.getByRole('combobox', { name: 'Required role (any of these)' })
    await roles.fill('clerk')
    await roles.press('Enter')
    await window.getByRole('option', { name: 'cook' }).waitFor()
    await roles.press('Enter') // sends the form while the dropdown is open
    const error = dialog.locator('.mantine-InputWrapper-error')
    await error.waitFor()
    await window.getByRole('option', { name: 'cook' }).waitFor({ state: 'hidden' })
    await Promise.all([window.waitForResponse((r) => r.request().method() === 'POST' && !r.ok() && new URL(r.url()).pathname.endsWith('/scopes')), button('Create').click()])
    await button('Create').and(window.locator(':enabled')).waitFor() // the refusal has arrived, so it closes no later dropdown
    await roles.and(window.locator(':focus')).waitFor() // the focus returns to the field, and its dropdown closes again
    await window.getByRole('option', { name: 'cook' }).waitFor({ state: 'hidden' })
    await roles.press('ArrowDown')
    await window.getByRole('option', { name: 'cook' }).waitFor()
    await error.click() // fails if something covers it
    await window.mouse.click(5, 5) // beside the dialog
    await button('Create role clerk').click()
    await says('Role created.').waitFor()
    await dialog.getByRole('note').waitFor({ state: 'detached' }) // the button below it moves
    await button('Create').click()
    await dialog.waitFor({ state: 'detached' })
    assert.deepEqual((await ask('GET', '/scopes/orders:read')).roles, ['clerk'])
    await window.getByRole('link', { name: 'guard' }).click()
    await button('Delete').click()
    await dialog.getByRole('button', { name: 'Delete' }).click()
    await says('Deleted.').waitFor()
  })

  await t.test('a mistyped scope at an API is not saved, and a new one can be registered', async () => {
    const stored = async () => (await ask('GET', '/apis')).items.flatMap((api) => api.operations[0].scopes)
    await open(window, 'APIs')
    await window.getByRole('link', { name: 'Add an API' }).click()
    await window.getByLabel(/^Name/).fill('orders')
    await button('Add operation').click()
    const scopes = window.getByLabel('Scopes', { exact: true })
    await scopes.fill('orders:raed')
    await window.getByText('Did you mean “orders:read”?').waitFor()
    await button('Save').click()
    await window.getByRole('alert').filter({ hasText: 'no scope "orders:raed"' }).waitFor()
    assert.deepEqual(await stored(), [])
    await button('Use orders:read').click()
    await button('Save').click()
    await heading(window, 'orders')
    assert.deepEqual(await stored(), ['orders:read'])

    await tab(window, 'Operations')
    await scopes.fill('orders:read theirs')
    await button('Register scope theirs').click()
    await says('Scope registered.').waitFor()
    await button('Save').click()
    await says('Saved.').waitFor()
    assert.deepEqual(await stored(), ['orders:read', 'theirs'])
  })

  await t.test('users are sorted by name', async () => {
    const names = ['adalbert', 'bo', 'carla', 'di', 'eve', 'ferdinand']
    for (const username of names.toReversed()) await ask('POST', '/users', { username })
    await open(window, 'Users')
    await window.getByRole('link', { name: 'eve', exact: true }).waitFor()
    assert.deepEqual(await window.getByRole('table').getByRole('link').allInnerTexts(), names)
  })
})
