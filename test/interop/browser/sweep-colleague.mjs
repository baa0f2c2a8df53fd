// What a colleague can do while a dialog is open: decide the same thing first, or take its row away. Either way the dialog
// stays until it has said what became of the user's write.

import assert from 'node:assert/strict'
import { address } from '../lib/keyraft.mjs'
import { api, befall, fill, isWrite } from './sweep.mjs'

// recordOf returns the path of the row or record that a dialog is about. A dialog on a list's page has none.
function recordOf({ about, page }) {
  const path = page.split('?')[0].replace(/\/(named|receivers)\//, '/').replace(/^(\/applications\/[^/]+)\//, '$1/keys/')
  return about ?? (path.split('/').length > 2 ? path : undefined)
}

async function open(person, form) {
  const { window, dialog } = person
  await window.unrouteAll()
  await window.goto(`${address}/portal${form.page}`)
  await fill(person, form)
  const button = dialog.first().getByRole('button', { name: form.presses ?? 'Save', exact: true }).last()
  await button.waitFor()
  return async () => {
    await button.focus() // closes any dropdown that covers it
    await button.click()
    if (form.agrees) await dialog.last().getByRole('button', { name: form.agrees, exact: true }).click()
  }
}

// assertRefused checks that the dialog shows an error with the user's input, and nothing says that the write has worked.
async function assertRefused({ window, dialog, field }, { types = {} }) {
  await dialog.locator('[role=alert], [class*=InputWrapper-error]').first().waitFor()
  await window.locator('form[aria-busy=true]').waitFor({ state: 'detached' })
  assert.equal(await window.locator('.notice').textContent(), '')
  for (const [label, text] of Object.entries(types)) assert.equal(await field(label).inputValue(), text, label)
}

// decideFirst sends the user's very write as a colleague, just before hers arrives.
export async function decideFirst(person, form) {
  const { window, dialog } = person
  const press = await open(person, form)
  let last
  const overtake = async (route, nth) => {
    const request = (last = route.request())
    if (nth === 1) {
      const headers = { authorization: `Bearer ${process.env.KEYRAFT_TOKEN}`, ...(request.postData() && { 'content-type': request.headers()['content-type'] }) }
      const theirs = await fetch(request.url(), { method: request.method(), headers, body: request.postData() })
      assert.ok(theirs.ok, await theirs.text())
    }
    await route.fallback()
  }
  await befall(window, overtake, async () => {
    await Promise.all([window.waitForResponse((answer) => isWrite(answer.request())), press()])
    await window.locator('form[aria-busy=true], form:has([data-loading])').waitFor({ state: 'detached' })
  })

  if (form.late) await dialog.getByText(form.late).first().waitFor()
  if ((await last.response()).ok()) return dialog.locator('form').waitFor({ state: 'detached' })
  await assertRefused(person, form)
  await comeBack(window)
  await assertRefused(person, form)
}

// comeBack returns to the window after a while, which makes the page load its data again. It needs Playwright's clock.
async function comeBack(window) {
  await window.clock.fastForward(10_000)
  const reads = []
  const note = (request) => request.method() === 'GET' && reads.push(request.response())
  window.on('request', note)
  await Promise.all([window.waitForResponse(/\/v1\//), window.evaluate(() => document.dispatchEvent(new Event('visibilitychange', { bubbles: true })))])
  await Promise.all(reads)
  window.off('request', note)
}

// removeRow deletes the dialog's row or record, and lets the page learn of that before the user goes on.
export async function removeRow(person, form) {
  const { window, dialog } = person
  const press = await open(person, form)
  const record = recordOf(form)
  if (record) await (typeof record === 'function' ? record() : api('DELETE', record))
  await comeBack(window)
  if (!record) return dialog.locator('form').waitFor()

  await dialog.getByText(form.left ?? /^(In the meantime, somebody else has|This is no longer in the list)/).waitFor()
  if (await dialog.locator('form').count()) {
    await press()
    if (form.needsNoRow) return dialog.waitFor({ state: 'detached' })
    await assertRefused(person, form)
  }

  await dialog.getByRole('button', { name: 'Close', exact: true }).first().click()
  await dialog.waitFor({ state: 'detached' })
}
