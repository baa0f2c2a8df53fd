// The portal gives only the scopes that somebody chose or asked for. It is run by TestPortalGivesOnlyChosenScopes.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin, newDeveloper } from '../lib/keyraft.mjs'
import { launch, quit } from './browser.mjs'
import { signedIn } from './people.mjs'
import { clipboard, copy, paste, tokensIn } from './terminal.mjs'

before(launch)
after(quit)

test('the first command of a key for an open API asks for its scopes', async (t) => {
  await admin('POST', '/scopes', { name: 'weather:read' })
  await admin('POST', '/apis', { name: 'weather', subscription: 'open', operations: [{ method: 'GET', path: '/*', scopes: ['weather:read'] }] })
  const ada = await signedIn(t, await newDeveloper(), clipboard)
  await ada.go('/catalogue?api=weather', 'weather')
  await ada.button('Get a key for this API')
  await ada.field('Name').fill('Umbrellas')
  await ada.button('Create', ada.dialog)
  const command = await copy(ada.window.getByRole('button', { name: 'Copy: Get a token now' }))
  assert.equal(tokensIn(await paste(t, command).output).scope, 'weather:read')
})

test('the form of an API asks whether its subscribers get a new scope', async (t) => {
  for (const name of ['maps:read', 'maps:draw', 'maps:erase']) await admin('POST', '/scopes', { name })
  await admin('POST', '/apis', { name: 'maps', operations: [{ method: 'GET', path: '/*', scopes: ['maps:read'] }] })
  const headers = { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}`, 'content-type': 'application/json' }
  const application = await (await fetch(`${address}/devportal/v1/applications`, { method: 'POST', headers, body: '{"name":"Atlas"}' })).json()
  const { id } = await admin('POST', '/subscriptions', { api: 'maps', application: application.id })
  const ada = await signedIn(t, undefined, { allowed: /status of 409/ })
  await ada.go('/apis', 'APIs')
  await ada.link('maps')
  await ada.tab('Operations')
  const save = async (scopes, answer) => {
    await ada.field('Scopes').fill(scopes)
    await ada.button('Save')
    await ada.window.getByRole('dialog', { name: 'Who gets the new scopes?' }).waitFor()
    await ada.confirm(answer)
    await ada.main.locator('form[aria-busy=true]').waitFor({ state: 'detached' }) // the end of a save renews the fields
    const [{ operations }, subscription] = await Promise.all([admin('GET', '/apis/maps'), admin('GET', `/subscriptions/${id}`)])
    return [operations[0].scopes.toSorted().join(' '), subscription.scopes.toSorted().join(' ')]
  }

  assert.deepEqual(await save('maps:draw maps:read', 'Cancel'), ['maps:read', 'maps:read'])
  assert.deepEqual(await save('maps:draw maps:read', 'Give them to subscribers'), ['maps:draw maps:read', 'maps:draw maps:read'])
  const all = 'maps:draw maps:erase maps:read'
  assert.deepEqual(await save(all, 'Save without giving them'), [all, 'maps:draw maps:read'])
})
