// A user with the role KEYRAFT_ROLE follows every link of the portal, and presses every button. No page may break, and no
// button may end in an error, unless that is about what the walk has typed. The presses are real, so each role needs a node of its
// own. The role "operator" stands for the admin token.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { address, newUser } from '../lib/keyraft.mjs'
import { launch, quit } from './browser.mjs'
import { assertNoListIsEmpty, createEveryRecord } from './every-record.mjs'
import { signedIn } from './people.mjs'

const role = process.env.KEYRAFT_ROLE
const patience = 60_000 // ms; a bound for a busy machine
const idle = /^(Copy|Copied|Close|Manage|Cancel)\b/ // buttons that send nothing
const final = /^(Disable|Delete|Remove|Revoke|Block|Stop|End|Unsubscribe|Suspend|Purge|Decline|Withdraw)/ // they take other buttons away

before(launch)
after(quit)

// watch notes each refusal by the place where it came, and returns a function that waits until the page is at rest.
function watch({ window }, faults, place) {
  const underWay = new Set()
  window.on('request', (r) => r.url().includes('/cluster/metrics') || underWay.add(r)) // that stream never ends
  window.on('domcontentloaded', () => underWay.clear()) // requests of the page before may never end
  for (const end of ['requestfinished', 'requestfailed']) window.on(end, (r) => underWay.delete(r))
  window.on('response', (r) => r.status() === 401 && underWay.delete(r.request())) // the portal repeats it, and leaves its body unread
  window.on('response', (r) => r.status() === 403 && faults.push(`${place()}: 403 for ${r.request().method()} ${r.url()}`))

  return async () => {
    for (let calm = 0, deadline = Date.now() + patience; calm < 2;) {
      assert.ok(Date.now() < deadline, `${place()} does not come to rest: ${[...underWay].map((r) => r.url())}`)
      const isLoading = await window.evaluate(async () => {
        await new Promise((drawn) => requestAnimationFrame(() => setTimeout(drawn, 10)))
        return !document.querySelector('main h1') || Boolean(document.querySelector('main [role=status][aria-label^=Loading]'))
      })
      const isBroken = isLoading && !underWay.size && (await window.getByRole('alert').count()) > 0
      calm = (isLoading && !isBroken) || underWay.size ? 0 : calm + 1
    }
  }
}

// readPage returns what a page offers, and what is wrong with it.
const readPage = ({ window }) => window.evaluate(() => {
  const all = (selector) => [...document.querySelectorAll(selector)]
  const buttons = all('main button:enabled:not([role], [class*=Input], [class*=Pill], [class*=CloseButton])')
  return {
    links: all('nav a[href], main a[href]').filter((a) => a.origin === location.origin).map((a) => a.pathname + a.search),
    buttons: buttons.filter((b) => b.checkVisibility() || b.closest('[popover]')).map((b) => b.textContent).filter(Boolean),
    errors: all('main [role=alert]').map((alert) => alert.textContent),
    switches: all('main input:is([role=switch], [type=checkbox]):enabled').filter((box) => !box.closest('[role=search]')).map((box) => box.labels[0]?.textContent),
    textKeys: document.querySelector('main').innerText.match(/\b(users|apps|subs|apis|clients|common|managers|agents|bin|hooks)\.[a-z_]+\.[\w.]+/g) ?? [],
  }
})

test(`the portal as ${role}`, async (t) => {
  const user = await newUser({ username: 'walker', roles: role === 'operator' ? [] : [role] })
  const mock = await createEveryRecord(t, user)
  await assertNoListIsEmpty()
  const person = await signedIn(t, role === 'operator' ? undefined : user, { allowed: /status of [45]/ })
  const { window, main, dialog } = person

  const faults = []
  let place
  const settle = watch(person, faults, () => place)
  const open = async (page) => {
    place = page
    if (await dialog.count()) await window.goto(address + page)
    else for (const to of ['/portal/nowhere', page]) await window.evaluate((url) => history.pushState(null, '', url), to) // quicker than a reload
    await settle()
  }

  const offers = new Map() // by record and label, since a record's buttons are the same on all of its tabs
  await t.test('every page opens', async () => {
    const pages = new Set(['/portal'])
    for (const page of pages) {
      await open(page)
      const { links, buttons, errors, switches, textKeys } = await readPage(person)
      if (role === 'keyraft-reader') faults.push(...switches.map((label) => `${page}: a reader can switch ${label}`))
      faults.push(...[...errors, ...textKeys].map((text) => `${page}: ${text}`))
      if (await window.getByRole('heading', { name: 'Page not found' }).or(main.getByText('may not open this page')).count()) faults.push(`${page}: a dead link`)
      if (process.env.KEYRAFT_PICTURES && new RegExp(process.env.KEYRAFT_PICTURES).test(page)) await person.picture(`${role}${page.replace(/\W+/g, '-')}`)

      for (const link of links) if (/^\/portal\/(?!login|explorer.)/.test(link)) pages.add(link)
      for (const label of buttons.filter((label) => !idle.test(label))) {
        const key = `${page.replace(/[?&]tab=[\w-]+/, label === 'Save' ? '$&' : '')} ${label}`
        if (!offers.has(key)) offers.set(key, { page, label })
      }
    }
    t.diagnostic(`${pages.size} pages`)
    assert.ok(pages.has('/portal/decode'), 'the menu was not followed')
    assert.deepEqual(faults.splice(0), [])
  })

  // send fills in what a form requires, and presses its last button.
  let typed = 0
  const send = async (button) => {
    const form = button.locator('xpath=ancestor::form')
    for (const input of await form.locator('input:required:enabled:visible, textarea:required:enabled').all()) {
      if (await input.inputValue()) continue
      await input.fill((await input.getAttribute('type')) === 'url' ? mock : `pressed${++typed}`).catch(() => {}) // not a date
      await input.evaluate((field) => (field.dataset.guessed = ''))
    }
    await button.evaluate((b) => b.click())
    await settle()
  }
  const confirm = async () => {
    const word = dialog.last().getByLabel(/^Type .* to confirm/)
    if (await word.count()) await word.fill(/^Type (.*) to confirm/.exec(await word.evaluate((input) => input.labels[0].textContent))[1])
    const button = dialog.last().locator('button[type=submit]:enabled')
    if (await button.count()) await send(button.last())
  }

  // readErrors returns the errors on the page, but neither its warnings nor those of a form that the walk has filled in with guesses.
  const readErrors = () => window.evaluate(() => [...document.querySelectorAll(':is(main, [role=dialog]) :is([role=alert], [class*=InputWrapper-error])')]
    .filter((error) => error.textContent && error.checkVisibility() && !/yellow|orange|blue|primary/.test(error.getAttribute('style')))
    .filter((error) => !error.closest('form')?.querySelector('[data-guessed]'))
    .map((error) => error.textContent))

  await t.test('no button ends in an error', async () => {
    const endsWalk = ({ page }) => page.includes(user.id) || page.includes('keyraft-portal') || /^\/portal\/(revoke\?all|tenants\/default)/.test(page)
    const rank = ({ label }) => Number(final.test(label)) + Number(label === 'Delete')
    let pressed = 0
    for (const { page, label } of [...offers.values()].filter((o) => !endsWalk(o)).reverse().sort((a, b) => rank(a) - rank(b))) {
      await open(page)
      place = `${page}, ${label}`
      const button = main.locator('button:enabled').filter({ hasText: new RegExp(`^${RegExp.escape(label)}$`) }).first()
      if (!(await button.count())) continue // an earlier press has taken it away

      pressed++
      await send(button)
      if (await dialog.count()) await confirm()
      faults.push(...(await readErrors()).map((text) => `${place}: ${text}`))
      if (await dialog.count()) await window.keyboard.press('Escape').then(settle)
    }
    t.diagnostic(`${pressed} of ${offers.size} buttons`)
    assert.ok(pressed >= offers.size / 2)
    assert.deepEqual(faults, [])
  })
})
