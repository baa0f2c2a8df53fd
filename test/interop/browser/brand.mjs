// A partner's way through a company's portal, in both languages. Every page and mail has the company's brand, and none has ours.
// This file is no *.test.mjs, because it needs a server that sends mail.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, admin, newClient, newUser, redirect } from '../lib/keyraft.mjs'
import { launch, press, quit } from './browser.mjs'
import { linkIn, mailsTo, mailWith } from './inbox.mjs'
import { stranger } from './people.mjs'

const logo = 'https://acme.example/logo.svg'
const image = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32" width="32" height="32"><circle cx="16" cy="16" r="16" fill="#5b3df5"/><path d="M8 23 16 7l8 16h-5l-3-6-3 6z" fill="#fff"/></svg>'
const accent = 'rgb(91, 61, 245)'
const password = 'a long phrase of hers'
const languages = {
  en: { signUp: 'Create an account', link: 'choose your password', approved: 'was approved', portal: 'Acme portal' },
  de: { signUp: 'Konto anlegen', link: 'Passwort', approved: 'wurde genehmigt', portal: 'Acme-Portal' },
}

before(launch)
after(quit)
before(async () => {
  await admin('PATCH', '/tenants/default', { sign_up: 'open', branding: { name: 'Acme', logo_uri: logo, accent: '#5b3df5' } })
  const owner = await newUser({ username: 'pia', email: 'pia@acme.example', roles: ['api-developer'] })
  await admin('POST', '/apis', {
    name: 'orders', context: '/orders', address: 'https://api.acme.example/orders', partners: true, sandbox: true, owner: owner.id,
    operations: [{ method: 'GET', path: '/{id}', scopes: [] }],
  })
})

for (const [locale, words] of Object.entries(languages)) test(`no page or mail names the product (${locale})`, async (t) => {
  const pat = await stranger(t, { locale, allowed: /fetched https:\/\/acme\.example\/logo\.svg|status of 40[04]/ })
  const { window } = pat
  const email = `pat-${locale}@partner.example`
  await window.route(logo, (route) => route.fulfill({ contentType: 'image/svg+xml', body: image }))

  const expectBrand = async (name) => {
    await window.getByRole('heading', { level: 1 }).waitFor()
    await window.waitForFunction(() => !document.querySelector('.mantine-Skeleton-root') && document.querySelector('.brand img').complete)
    assert.doesNotMatch((await window.locator('body').textContent()).replace(/X-Keyraft-/gi, ''), /keyraft/i, name)
    assert.match(await window.title(), /Acme/, name)
    assert.equal(await window.locator('link[rel=icon]').getAttribute('href'), logo, name)
    assert.ok(await window.locator('.brand img').evaluate((e) => e.naturalWidth > 0 && e.src.includes('acme.example')), `${name} has no logo`)
    if (locale === 'en') await pat.picture(`brand-${name}`)
  }
  const expectAccent = async (button) => assert.equal(await button.evaluate((e) => getComputedStyle(e).backgroundColor), accent)
  const submit = () => press(window, window.locator('button.first'))
  const ask = (method, path, body) => window.evaluate(async ([url, method, body]) => {
    const answer = await fetch(url, { method, headers: { 'X-Keyraft-Portal': '1', 'Content-Type': 'application/json' }, body })
    return answer.json()
  }, [`${address}/devportal/v1${path}`, method, JSON.stringify(body)])

  await window.goto(`${address}/portal`)
  await expectBrand('sign-in')
  await expectAccent(window.locator('a[href*="/portal/login"]').first())
  await press(window, window.getByRole('link', { name: words.signUp }))
  await expectBrand('sign-up')
  await expectAccent(window.locator('button.first'))
  await window.locator('#email').fill(email)
  await submit()
  await expectBrand('sent')

  const link = await linkIn(email, words.link)
  await window.goto(link)
  await expectBrand('new-account')
  await window.locator('#name').fill('Pat of evil.example')
  await window.locator('#new').fill(password)
  await window.locator('#again').fill(password)
  await submit()
  await expectBrand('signed-up')

  await window.goto(`${address}/portal/login`)
  await expectBrand('login')
  await window.getByText(words.portal).waitFor()
  await window.locator('#username').fill(email)
  await window.locator('#password').fill(password)
  await submit()
  await expectBrand('first-visit')

  const app = await ask('POST', '/applications', { name: 'Win at www.evil.example, and at many other places too' })
  const request = await ask('POST', '/subscriptions', { application: app.id, api: 'orders' })
  assert.match(await mailWith('pia@acme.example', 'Win at'), /“Win at www\[\.]evil\[\.]example, and at many ot…” asks for access to your API orders.*“Pat of evil\[\.]example”/s)
  await admin('POST', `/subscriptions/${request.id}/approve`, {})
  assert.match(await mailWith(email, words.approved), /Win at www.*orders/)
  const key = await ask('POST', `/applications/${app.id}/keys`, { key_manager: 'resident', key_type: 'PRODUCTION' })

  const client = await newClient({ only_roles: ['partner'] })
  const authorize = new URLSearchParams({
    client_id: client.client_id, response_type: 'code', redirect_uri: redirect, scope: 'openid', code_challenge: 'a'.repeat(42) + 'A', code_challenge_method: 'S256',
  })
  for (const [name, path] of Object.entries({
    home: '/portal', catalogue: '/portal/catalogue', api: '/portal/catalogue?api=orders', applications: '/portal/applications',
    application: `/portal/applications/${app.id}`, key: `/portal/applications/${app.id}/${key.id}`, decode: '/portal/decode',
    explorer: '/portal/explorer', bin: '/portal/bin', unknown: '/portal/nothing', account: '/account', consent: `/oauth2/authorize?${authorize}`,
    'unknown-client': '/oauth2/authorize?client_id=nobody', 'unknown-file': '/assets/nothing', 'used-link': link.slice(address.length),
  })) {
    await window.goto(address + path)
    await expectBrand(name)
    for (const tab of await window.locator('.tabs.of-record a:not([aria-current])').evaluateAll((all) => all.map((a) => a.href))) {
      await window.goto(tab)
      await expectBrand(`${name}-${new URL(tab).searchParams.get('tab')}`)
    }
  }

  const mails = [...await mailsTo(email), ...await mailsTo('pia@acme.example')]
  for (const mail of mails) {
    assert.equal(mail.from, '"Acme" <login@id.example>')
    assert.match(mail.subject, /Acme/)
    assert.doesNotMatch(mail.subject, /Win|Pat/)
    assert.match(mail.body, /Acme/)
    assert.doesNotMatch(Object.values(mail).join(), /keyraft|evil\.example/i)
  }
  const letter = await stranger(t, { allowed: /logo\.svg/ })
  await letter.window.route(logo, (route) => route.fulfill({ contentType: 'image/svg+xml', body: image }))
  await letter.window.setContent(mails[1].html)
  assert.equal(await letter.window.locator('img').getAttribute('src'), logo)
  assert.equal(await letter.window.locator('div').evaluate((e) => getComputedStyle(e).borderTopColor), accent)
  assert.equal(await letter.window.getByRole('link').getAttribute('href'), `${address}/portal/applications/${app.id}`)
  await letter.picture(`brand-mail-${locale}`)
})
