// What an API developer changes waits for an administrator, and a new version is one action.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { admin, newUser } from '../lib/keyraft.mjs'
import { heading, launch, quit } from './browser.mjs'
import { signedIn } from './people.mjs'

before(launch)
after(quit)

test('drafts and versions', async (t) => {
  const owner = await newUser({ roles: ['api-developer'] })
  await admin('POST', '/apis', { name: 'maps', version: 'v1', context: '/v1/maps', backend: 'http://one.internal', owner: owner.id })
  await admin('POST', '/subscriptions', { api: 'maps', client_id: 'demo' })
  const [ada, pia] = [await signedIn(t), await signedIn(t, owner)]

  const moveBackend = async (url) => {
    await pia.go('/apis/maps', 'maps')
    await pia.tab('Settings')
    await pia.field('Backend').fill(url)
    await pia.button('Save')
    await pia.main.getByText('These changes wait for an administrator').waitFor()
  }
  const confirmed = () => ada.main.getByRole('button', { name: 'Confirm', exact: true }).waitFor({ state: 'detached' })

  await t.test('the developer sees that her change waits, and discards it', async () => {
    await moveBackend('http://wrong.internal')
    await pia.button('Discard the draft')
    await pia.dialog.getByText('These changes are lost').waitFor()
    await pia.picture('discard-draft')
    await pia.confirm('Discard the draft')
    await pia.main.getByText('These changes wait for an administrator').waitFor({ state: 'detached' })
    assert.equal((await admin('GET', '/apis/maps')).unconfirmed, undefined)
  })

  await t.test('the administrator sees the difference, and confirms it', async () => {
    await moveBackend('http://two.internal')
    await ada.go('/apis/maps', 'maps')
    await ada.row('http://two.internal').waitFor()
    assert.deepEqual(await ada.main.locator('del, ins').allInnerTexts(), ['http://one.internal', 'http://two.internal'])
    await ada.picture('versions-01-draft')
    await ada.button('Confirm')
    await confirmed()
    assert.equal((await admin('GET', '/apis/maps')).backend, 'http://two.internal')
  })

  await t.test('a new version has the subscribers once it is confirmed', async () => {
    await pia.go('/apis/maps', 'maps')
    await pia.button('New version')
    await pia.field('Version').fill('v2')
    await pia.picture('versions-02-new')
    await pia.confirm('New version')
    await heading(pia.window, 'maps-v2')
    await pia.main.getByText(/^The API admits nobody until/).waitFor()

    await ada.go('/apis/maps-v2', 'maps-v2')
    await ada.main.getByText('/v2/maps').first().waitFor()
    await ada.picture('versions-03-confirm')
    await ada.button('Confirm')
    await confirmed()
    await ada.tab('Subscriptions')
    await ada.row('demo').waitFor()
  })

  await t.test('the old version gets a sunset, in a dialog that names its subscriber', async () => {
    await pia.go('/apis/maps', 'maps')
    await pia.button('Deprecate')
    await pia.field('Sunset').fill('2099-01-31T12:00')
    await pia.picture('versions-04-deprecate')
    await pia.dialog.getByText('Demo client of --dev (demo) · maps: the API ends at its sunset').waitFor()
    await pia.confirm('Deprecate')
    await pia.main.getByText(/From .*2099.*, it refuses every call/).waitFor()

    await ada.go('/catalogue?api=maps', 'maps')
    await ada.main.getByRole('link', { name: 'maps-v2' }).waitFor()
    await ada.picture('versions-06-catalogue')
    assert.equal(await ada.main.getByRole('button', { name: 'Get a key' }).count(), 0)
  })

  await t.test('the deprecation is taken back', async () => {
    await pia.button('Change the sunset')
    await pia.confirm('Take the deprecation back')
    assert.equal((await admin('GET', '/apis/maps')).sunset_at, undefined)
  })
})
