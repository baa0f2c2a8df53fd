// Plans and usage, from the administrator's form to a real gateway's 429 and the charts.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, test } from 'node:test'
import { address, admin, newDeveloper, newUser } from '../lib/keyraft.mjs'
import { heading, launch, patched, quit } from './browser.mjs'
import { becomes, startGateway } from './gateway.mjs'
import { signedIn } from './people.mjs'

before(launch)
after(quit)

test('a plan is created, offered, picked, used up and reset', async (t) => {
  const [owner, developer] = [await newUser({ roles: ['api-developer'] }), await newDeveloper()]
  await admin('POST', '/plans', { name: 'free', description: 'To try it out', quota: { limit: 1, per: 'month' } })
  await admin('POST', '/apis', {
    name: 'orders', context: '/orders', subscription: 'self_service', audience: 'urn:orders', operations: [{ path: '/{id}', scopes: [] }], owner: owner.id,
  })
  const [ada, pia, bob] = [await signedIn(t, undefined, { allowed: /status of 400/ }), await signedIn(t, owner), await signedIn(t, developer)]
  const save = async (who) => {
    const saved = patched(who.window)
    await who.button('Save')
    assert.equal((await saved).status(), 200)
  }

  await ada.go('/plans/new', 'New plan')
  await ada.field('Name').fill('gold')
  await ada.field('Rate of calls').fill('0')
  await ada.field('Quota of calls').fill('3')
  await ada.field('Quota of calls: Per').selectOption('month')
  await ada.button('Save')
  await ada.main.getByText('a limit from 1 to').waitFor()
  await ada.picture('plan-form')
  await ada.field('Rate of calls').fill('1,000')
  await ada.button('Save')
  await heading(ada.window, 'gold')
  await ada.main.getByText('1,000 calls per second, 3 calls per month').waitFor()

  await pia.go('/apis/orders?tab=access', 'orders')
  await pia.field('free').check()
  await pia.field('gold').check()
  await pia.picture('plan-offer')
  await save(pia)
  assert.equal((await admin('GET', '/apis/orders')).default_plan, 'free')

  await bob.go('/catalogue?api=orders', 'orders')
  await bob.row('To try it out').getByText('Default').waitFor()
  await bob.go('/catalogue?api=orders&key', 'orders')
  await bob.field('Name').fill('Shop')
  await bob.button('Create', bob.dialog)
  const key = await bob.keepSecret()

  await pia.tab('Subscriptions')
  await pia.window.reload()
  await pia.manage('Choose plan')
  await pia.field('Plan').selectOption('gold')
  await pia.confirm('Save')
  await pia.row('Shop').getByText('Plan: gold').waitFor()

  const ask = await startGateway(t, (await admin('POST', '/gateways', { name: 'edge' })).credential)
  const issued = await fetch(`${address}/oauth2/token`, { method: 'POST', body: new URLSearchParams({ grant_type: 'client_credentials', ...key }) })
  const token = (await issued.json()).access_token
  await becomes(() => ask(token), '204')
  assert.match(await ask(token, '/orders/7/secrets'), /^40/)
  assert.deepEqual([await ask(token), await ask(token), await ask(token)], ['204', '204', '429 quota_exceeded'])
  await becomes(async () => (await admin('GET', '/apis/orders/usage')).total.throttled, 1)

  const chart = (within) => within.getByRole('img', { name: /Served: 3, Failed: 0, Refused: \d+, Throttled: 1/ }).waitFor()
  const { items: [subscription] } = await admin('GET', '/subscriptions')
  await bob.go(`/applications/${subscription.application}?tab=usage`, 'Shop')
  await chart(bob.main)
  await bob.main.getByText('0 of 3').waitFor()
  await bob.row('quota_exceeded').waitFor()
  await bob.field('Period').selectOption('day')
  await bob.main.getByRole('img', { name: /^Last 90 days/ }).waitFor()
  await bob.picture('usage-of-application')

  await pia.tab('Usage')
  await chart(pia.main)
  await pia.row('Shop').getByRole('cell', { name: /(^|\s)3$/ }).waitFor()
  await pia.window.getByText('Saved.').waitFor({ state: 'detached' })
  await pia.picture('usage-of-api')
  const [statement] = await Promise.all([pia.window.waitForEvent('download'), pia.button('Download statement')])
  assert.match(readFileSync(await statement.path(), 'utf8'), /,orders,Shop,[^,]*,[^,]+,PRODUCTION,3,0,\d+,1,/)
  await pia.tab('Subscriptions')
  await pia.manage('Usage')
  await chart(pia.dialog)
  await pia.button('Reset count', pia.dialog)
  await pia.dialog.getByText('3 of 3').waitFor()
  await pia.picture('usage-of-subscriber')
  await becomes(() => ask(token), '204')

  // Without her subscription, at an open API, she still sees her quota.
  for (const who of [pia, bob]) await who.window.goto('about:blank') // or their pages would go on asking for its usage
  await admin('PATCH', '/apis/orders', { subscription: 'open' })
  await admin('DELETE', `/subscriptions/${subscription.id}`)
  await bob.go(`/applications/${subscription.application}?tab=usage`, 'Shop')
  await bob.main.getByText('0 of 1').waitFor()
  await bob.window.goto(`${address}/portal/`)
  await bob.main.getByText('0 of 1').waitFor()
  await bob.picture('home-with-open-api')

  await bob.window.goto('about:blank')
  await admin('DELETE', '/apis/orders?purge=true')
  await ada.go('/apis', 'APIs')
  await ada.field('Usage of a deleted API').selectOption({ index: 1 })
  await ada.row('Shop').waitFor()
  await ada.picture('usage-of-deleted-api')
  const [last] = await Promise.all([ada.window.waitForEvent('download'), ada.button('Download statement')])
  assert.match(readFileSync(await last.path(), 'utf8'), /,orders,Shop,[^,]*,gold,PRODUCTION,[34],/)
})

test('a plan limits models and their tokens a minute', async (t) => {
  const ada = await signedIn(t)
  await ada.go('/plans/new', 'New plan')
  await ada.field('Name').fill('chat')
  await ada.field('Token rate').fill('20,000')
  await ada.field('Allowed models').fill('small')
  await ada.field('Allowed models').press('Enter')
  await ada.button('Save')
  await heading(ada.window, 'chat')
  await ada.main.getByText('20,000 model tokens per minute, Models: small').waitFor()
})
