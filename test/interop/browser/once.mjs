// Every form of the login and account pages counts once: on a phone, with 600 ms of latency, at whichever node.
// The forms are in once-forms.mjs. This file is no *.test.mjs, because it needs the balancer of login_forms_test.go.

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { readFileSync, readdirSync } from 'node:fs'
import { after, before, describe, test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { address, admin, newUser } from '../lib/keyraft.mjs'
import { launch, press, quit, visit } from './browser.mjs'
import { forms, startWorld, stopWorld } from './once-forms.mjs'

before(async () => { await launch(); await startWorld() })
after(async () => { await quit(); await stopWorld() })

const slow = { 'x-latency': '600ms' }
const together = { concurrency: 3 } // most of the time goes by in latency

// Only passkeys need a script.
const openPhone = (t, form, allowed) => visit(t, { viewport: { width: 390, height: 844 }, hasTouch: true, javaScriptEnabled: !!form.script, allowed })
const says = (window, text) => window.getByText(text).first().waitFor()
  .catch(async () => assert.fail(`the page does not say "${text}", but: ${await window.locator('body').innerText()}`))

// begin brings a new phone to the form. story is what the form's functions share.
async function begin(t, form, allowed) {
  const window = await openPhone(t, form, allowed)
  const story = { user: await newUser(form.user) }
  await form.prepare?.(window, story)
  await form.open(window, story)
  return { window, story }
}

// fill fills the form in, and returns its button.
async function fill(window, form, story) {
  await form.fill?.(window, story)
  return window.locator(`form[data-form="${form.id}"]`).getByRole('button', { name: form.button }).last()
}

async function expectActs(window, form, story, acts, when) {
  assert.equal(await form.count(story, window), acts, `the stored state ${when}`)
}

// tapTwice returns the form's request. The first tap is carried out, and its answer never arrives.
async function tapTwice(window, button) {
  await button.scrollIntoViewIfNeeded()
  const { x, y, width, height } = await button.boundingBox()
  const isForm = (request) => request.method() === 'POST'
  await window.context().setExtraHTTPHeaders({ ...slow, 'x-lose': randomUUID() })
  const tap = async () => (await Promise.all([window.waitForRequest(isForm), window.touchscreen.tap(x + width / 2, y + height / 2)]))[0]

  const first = await tap()
  await pause(300)
  await Promise.all([window.waitForEvent('framenavigated'), tap()])
  return first
}

// replayElsewhere sends a request from another browser, which must get no session, code or recovery code.
async function replayElsewhere(request) {
  const cookie = (await fetch(`${address}/account`)).headers.getSetCookie().map((line) => line.split(';')[0]).join('; ')
  const headers = { cookie, 'content-type': 'application/x-www-form-urlencoded' }
  const answer = await fetch(request.url(), { method: 'POST', body: request.postData(), headers, redirect: 'manual' })
  assert.doesNotMatch(answer.headers.getSetCookie().join(), /keyraft-(session|codes)=[^;]/)
  assert.doesNotMatch(answer.headers.get('location') ?? '', /[?&](codes?|done)=/)
  assert.doesNotMatch(await answer.text(), /<code>|Access allowed/)
}

test('every form of the templates is in the sweep', () => {
  const folder = new URL('../../../httpapi/pages/templates/', import.meta.url)
  const templates = readdirSync(folder).map((name) => readFileSync(new URL(name, folder), 'utf8')).join()
  const ids = new Set([...templates.matchAll(/data-form="([^"]+)"/g)].map(([, id]) => id))
  assert.deepEqual(new Set(forms.map(({ id }) => id)), ids)
})

describe('a double tap, a reload, Back and forward, and a stranger', together, () => {
  for (const form of forms) {
    test(form.name, async (t) => {
      const { window, story } = await begin(t, form)
      const expectOnce = async (when) => {
        await says(window, form.done)
        await expectActs(window, form, story, 1, when)
      }

      const request = await tapTwice(window, await fill(window, form, story))
      await expectOnce('after a double tap')
      await window.reload()
      await expectOnce('after a reload')
      await window.goBack() // fails if the browser would have to ask whether to send a form again
      await window.goForward()
      await expectOnce('after Back and forward')
      if (form.isOpenToAll) return
      await replayElsewhere(request)
      await expectOnce('after a stranger')
    })
  }
})

describe('two tabs', together, () => {
  for (const form of forms) {
    test(form.name, async (t) => {
      const { window, story } = await begin(t, form)
      const other = await window.context().newPage()
      await form.open(other, story)
      await window.context().setExtraHTTPHeaders(slow)

      for (const tab of [window, other]) {
        await tab.bringToFront() // or it gets no passkey
        await press(tab, await fill(tab, form, story))
        await says(tab, tab === other && form.secondTab || form.done)
        await expectActs(tab, form, story, tab === other && form.actsOfTwoTabs || 1, tab === other ? 'after both' : 'after the first')
      }
    })
  }
})

describe('a page that is over an hour old', () => {
  const pages = new Map()
  const cleanups = []
  after(() => Promise.all(cleanups.map((cleanup) => cleanup())))

  test('every form is open, and the hour goes by', async () => {
    for (const form of forms) {
      const { window, story } = await begin({ after: (cleanup) => cleanups.push(cleanup) }, form, /status of 40[03]/)
      pages.set(form, { window, story, button: await fill(window, form, story) })
    }
    await fetch(address, { headers: { 'x-later': '61m' } })
    for (let served = 0; served < 6; await pause(100)) { // twice at each node, once the cluster's time has followed
      served = await newUser().then(() => served + 1, () => 0)
    }
  })

  describe('it works, or says why not and leads on', together, () => {
    for (const form of forms) {
      test(form.name, async () => {
        const { window, story, button } = pages.get(form)
        await window.context().setExtraHTTPHeaders(slow)
        await press(window, button)
        await says(window, form.expired ?? form.done)
        await expectActs(window, form, story, form.expired ? 0 : 1, 'after an old page')
        if (form.expired) assert.ok(await window.locator('a.first, button.first').count(), 'the page leads nowhere')
      })
    }
  })
})

test('the audit log has no refused login', async () => {
  // Nodes write these rows late. So each gets wrong passwords for a user, whose rows follow all that came before.
  const witness = await newUser()
  const attempts = 9
  const page = await fetch(`${address}/account`)
  const cookie = page.headers.getSetCookie().map((line) => line.split(';')[0]).join('; ')
  const flow = /name="flow" value="([^"]+)"/.exec(await page.text())[1]
  for (let n = 0; n < attempts; n++) {
    await fetch(`${address}/login`, { method: 'POST', headers: { cookie }, body: new URLSearchParams({ flow, username: witness.username, password: 'wrong' }) })
  }

  for (let counted = 0; counted < attempts; await pause(500)) {
    const { items } = await admin('GET', '/audit?action=refuse&kind=login')
    assert.deepEqual(items.filter(({ target }) => !target.includes(witness.username)), [])
    counted = items.reduce((sum, { count = 1 }) => sum + count, 0)
  }
})
